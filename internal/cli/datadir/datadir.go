// Package datadir opens a node's data directory for the commands that only read it. A path that is
// something else, such as a URL or a file, gets a usage error that says what to specify instead.
package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/startup"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/persist"
)

// Read reads a data directory without changing it.
func Read(path string, o persist.InspectOptions) (*persist.Contents, error) {
	if err := RefuseURL(path); err != nil {
		return nil, err
	}
	if IsFile(path) {
		return nil, clierr.Usagef("%s is a file; specify the data directory that contains it", path)
	}
	if abs, err := filepath.Abs(path); err == nil && filepath.Base(abs) == persist.HistoryDir &&
		IsFile(filepath.Join(abs, "..", persist.IdentityFile)) && !IsFile(filepath.Join(abs, persist.IdentityFile)) {
		return nil, clierr.Usagef("%s is only the history of a data directory; specify %s", path, filepath.Dir(abs))
	}
	c, err := persist.Inspect(path, o)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, clierr.Usagef("%v", err)
	case errors.Is(err, persist.ErrLocked):
		return nil, clierr.Usagef("%v; stop the node first, or use 'syncsh inspect', which works while it is running", err)
	case err != nil:
		return nil, startup.Error(err)
	case c.Identity.NodeID == 0 && len(c.Damage) == 0:
		return nil, NoIdentityError(path)
	}
	if !c.InUse && node.MayLackEntries(c.ReadNote) {
		c.Notes = append(c.Notes, "the log may lack acknowledged calls: a leader found some missing, or the node ran with --durability async "+
			"and did not stop cleanly, and this host has restarted since or is another one")
	}
	return c, nil
}

// Check returns a usage error unless data, the value of --data, is a data directory.
func Check(data string) error {
	if data == "" {
		return clierr.Usagef("--data is required: specify a node's data directory")
	}
	if err := RefuseURL(data); err != nil {
		return err
	}
	if !IsFile(data + "/" + persist.IdentityFile) {
		return NoIdentityError(data)
	}
	return nil
}

// NoIdentityError returns the error for a directory without an identity.
func NoIdentityError(path string) error {
	if begun, _ := persist.RecoveryBegun(path, nil); begun {
		return clierr.Usagef("'syncsh recover' was interrupted in %s; run it again to complete it", path)
	}
	return clierr.Usagef("%s is not a data directory", path)
}

// NoteTorn says that a command leaves out an unfinished write, unless torn is nil.
func NoteTorn(torn *persist.Torn) {
	if torn != nil {
		fmt.Fprintf(tty.Stderr, "syncsh: an unfinished write at %s@%d is left out\n", torn.File, torn.Offset)
	}
}

// IsFile reports whether path is a regular file.
func IsFile(path string) bool {
	st, err := os.Stat(path)
	return err == nil && st.Mode().IsRegular()
}

// IsURL reports whether location is a URL, and not a local path.
func IsURL(location string) bool { return strings.Contains(location, "://") }

// RefuseURL returns an error if a local path is in fact a URL, which would be reported as missing.
func RefuseURL(path string) error {
	if _, err := os.Stat(path); err != nil && IsURL(path) {
		return clierr.Usagef("%s is a URL, but this command reads only local files; 'syncsh verify' and 'syncsh restore' read a backup in S3", path)
	}
	return nil
}
