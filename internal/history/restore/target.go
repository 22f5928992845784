package restore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/persist"
)

const lockFile = "lock"

// blankNodeFiles are the patterns of the files that a node writes before it belongs to a cluster.
var blankNodeFiles = []string{persist.IdentityFile, "bootstrap", "async", "history-limits", "*.wal", "*.free"}

// A Target is the data directory that a restore fills. It also holds the restore's temporary files, since
// no other place is known to have room for the state. It is locked, so no node starts in it meanwhile.
type Target struct {
	dir          string
	kept         []string // the files that stay beside the restored ones
	lock         io.Closer
	restoreOwner func() error
	created      bool
	filled       bool
}

// OpenTarget creates or empties a directory for a restore. It deletes only what holds no data: the remains of an
// interrupted restore, and the files of a stopped node that never belonged to a cluster. Such a node's directory
// may have other files too, such as a key, which stay. For any other content, it returns persist.ErrNotEmpty.
func OpenTarget(dir string) (*Target, error) {
	t := &Target{dir: dir, restoreOwner: keepOwner(dir)}
	_, err := os.Stat(dir)
	t.created = errors.Is(err, fs.ErrNotExist)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if t.created { // at once, or an interruption would leave the directory to root
		if err := t.restoreOwner(); err != nil {
			return nil, err
		}
	}
	if _, _, err := sortOut(dir); err != nil { // first, so that a refusal leaves no lock file
		return nil, err
	}
	if t.lock, err = persist.OSFS().Lock(filepath.Join(dir, lockFile)); err != nil {
		return nil, fmt.Errorf("data directory %s: %w; stop the node or the restore that uses it", dir, err)
	}
	var doomed []string
	doomed, t.kept, err = sortOut(dir)
	for _, name := range doomed {
		if err == nil {
			err = os.RemoveAll(filepath.Join(dir, name))
		}
	}
	if err != nil {
		t.lock.Close()
		return nil, err
	}
	return t, nil
}

// Close unlocks the directory. Unless Backup has filled it, Close also removes what OpenTarget has created.
func (t *Target) Close() {
	t.lock.Close()
	if t.filled {
		return
	}
	os.Remove(filepath.Join(t.dir, lockFile))
	if t.created {
		os.Remove(t.dir)
	}
}

// sortOut divides a directory's entries into those that a restore deletes, in that order, and those that it keeps.
func sortOut(dir string) (doomed, kept []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, nil, err
	}
	blank := isBlankNode(dir)
	movingIn := persist.RestoreWasMovingIn(dir)
	var last []string // without these, a second attempt could not tell what the other files are
	for _, e := range entries {
		switch name := e.Name(); {
		case name == lockFile || name == "lost+found":
			kept = append(kept, name)
		case persist.IsRebuildDir(name) && e.IsDir() && hasOnlyRestoredFiles(filepath.Join(dir, name)), blank && name == persist.IdentityFile:
			last = append(last, name)
		case matches(e, persist.ScratchPattern), blank && matches(e, blankNodeFiles...), movingIn && isRestoredFile(e):
			doomed = append(doomed, name)
		case blank && !persist.IsRebuildDir(name):
			kept = append(kept, name)
		default:
			return nil, nil, fmt.Errorf("%s: %w", dir, persist.ErrNotEmpty)
		}
	}
	return append(doomed, last...), kept, nil
}

// isBlankNode reports whether dir is that of a node which has neither a cluster nor a log entry.
func isBlankNode(dir string) bool {
	if id, err := persist.ReadIdentity(dir); err != nil || id.NodeID == 0 || id.Cluster != "" {
		return false
	}
	c, err := persist.Inspect(dir, persist.InspectOptions{Beside: true})
	return err == nil && c.LastIndex() == 0 && len(c.Damage) == 0
}

func hasOnlyRestoredFiles(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err == nil && !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return !isRestoredFile(e) })
}

func isRestoredFile(e os.DirEntry) bool {
	return matches(e, lockFile, "snapshot-*") || matches(e, blankNodeFiles...)
}

// matches reports whether an entry is a file whose name fits a pattern, or is the temporary form of such a name.
func matches(e os.DirEntry, patterns ...string) bool {
	return e.Type().IsRegular() && slices.ContainsFunc(patterns, func(pattern string) bool {
		whole, _ := filepath.Match(pattern, e.Name()) // the patterns are valid
		stem, _ := filepath.Match(pattern, strings.TrimSuffix(e.Name(), ".tmp"))
		return whole || stem
	})
}
