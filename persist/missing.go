package persist

import (
	"errors"
	"fmt"
)

// ErrMissing is returned by CheckFiles when a file that a restart needs has been deleted or
// replaced. Writes to the open file would still succeed, but could never be read back.
var ErrMissing = errors.New("data directory is incomplete")

// CheckFiles verifies that the files needed for a restart still exist: the identity, the
// newest snapshot and the log after that snapshot. It must not be called concurrently with
// the other log methods. If it fails, Space and Reserve return its error together with
// ErrNoSpace until a later call succeeds, so the log pauses as it does on a full disk.
//
// Writing a new snapshot repairs the loss of any file except the identity and the active
// segment.
func (d *Dir) CheckFiles() error {
	l, err := d.ready()
	if err != nil {
		return err
	}
	var missing error
	if err := d.statFiles(l); err != nil {
		missing = fmt.Errorf("%w: %w", ErrMissing, err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.missing = missing
	return missing
}

func (d *Dir) statFiles(l *log) error {
	names := []string{IdentityFile}
	snapshot := d.newestSnapshot()
	if snapshot.Index != 0 {
		names = append(names, snapshotName(snapshot))
	}
	for i, s := range l.segments {
		if s.end > snapshot.Index || i == len(l.segments)-1 {
			names = append(names, segmentName(s.number))
		}
	}
	for _, name := range names {
		if _, err := d.fs.ModTime(d.file(name)); err != nil {
			return err
		}
	}
	if len(l.segments) == 0 {
		return nil
	}
	return stillNamed(l.file, d.file(names[len(names)-1]))
}
