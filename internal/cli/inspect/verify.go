package inspect

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/datadir"
	"github.com/syncsh/syncsh/internal/cli/startup"
	"github.com/syncsh/syncsh/internal/cli/supervise"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/history/restore"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// Verify checks a file or a data directory. A nil fs means the OS file system.
func Verify(path string, fs persist.FS) (v *restore.Report, err error) {
	if datadir.IsFile(path) && strings.HasSuffix(path, ".wal") {
		return nil, clierr.Usagef("%s is a log segment, which can't be checked alone; name its data directory", path)
	}
	if datadir.IsFile(path) {
		if v, err = restore.VerifyFile(path, fs); err == nil && v.OK {
			v.Notes = append(v.Notes, persist.SnapshotFileNotes(path, raft.Index(v.Snapshots[0].Index))...)
		}
	} else if c, lookErr := datadir.Read(path, persist.InspectOptions{Deep: true, FS: fs}); lookErr != nil {
		return nil, lookErr
	} else {
		v, err = restore.VerifyDir(path, c, restore.Checks{Entry: checkEntry, Notes: node.NoteChecks})
		if err == nil { // the claim holds no data
			v.NotChecked = slices.DeleteFunc(v.NotChecked, func(name string) bool { return name == supervise.ClaimDir })
		}
	}
	return v, startup.Error(err)
}

// checkEntry returns the error that `syncsh log cat` would show for an entry.
func checkEntry(e raft.Entry) error {
	if text := decodeEntry(e, 0).Err; text != "" {
		return errors.New(text)
	}
	return nil
}

// PrintFindings prints what a verification has found, as text.
func PrintFindings(v *restore.Report) {
	for _, d := range v.Damage {
		fmt.Fprintf(tty.Stdout, "damaged: %s\n", d.Text)
	}
	if v.Torn != nil {
		fmt.Fprintf(tty.Stdout, "unfinished write at %s@%d, %d bytes: the next start truncates it; this is expected after a crash; "+
			"the write was not acknowledged, unless durability is async or the disk lost synced data\n", v.Torn.File, v.Torn.Offset, v.Torn.Bytes)
	}
	for _, n := range v.Notes {
		fmt.Fprintf(tty.Stdout, "note: %s\n", n)
	}
	for _, name := range v.NotChecked {
		fmt.Fprintf(tty.Stdout, "not checked: %s\n", name)
	}
	if h := v.History; h != nil {
		fmt.Fprintf(tty.Stdout, "history: checked %s and %s\n", tty.Count(h.Segments, "segment"), tty.Count(h.Snapshots, "snapshot"))
	}
	for _, s := range v.Snapshots {
		fmt.Fprintf(tty.Stdout, "%s: state after index %d, digest %s\n", s.File, s.Index, s.Digest)
	}
	if v.LastIndex > 0 {
		fmt.Fprintf(tty.Stdout, "log: ends at index %d\n", v.LastIndex)
	}
}

// PrintVerdict prints the last line of a verification.
func PrintVerdict(v *restore.Report) {
	switch {
	case !v.OK:
		fmt.Fprintf(tty.Stdout, "%s: %d damaged\n", v.Path, len(v.Damage))
	case v.Segments > 0:
		fmt.Fprintf(tty.Stdout, "%s: ok, %s, %s, %s\n", v.Path,
			tty.Count(v.Segments, "segment"), tty.Count(v.Entries, "entry"), tty.Count(len(v.Snapshots), "snapshot"))
	default:
		fmt.Fprintf(tty.Stdout, "%s: ok\n", v.Path)
	}
}
