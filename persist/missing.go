package persist

import (
	"errors"
	"fmt"
	"io"
	"time"
)

// ErrMissing is returned by CheckFiles when a file that a restart needs has been deleted,
// replaced or overwritten. Writes to the open file would still succeed, but could never be read back.
var ErrMissing = errors.New("data directory is incomplete")

// CheckFiles verifies that the files needed for a restart still exist: the identity, the
// newest snapshot and the log after that snapshot. It must not be called concurrently with
// the other log methods. It also notices a file that was emptied or overwritten with an older
// copy, but it verifies no checksums of the log or the snapshot. If it fails, Space and
// Reserve return its error together with ErrNoSpace until a later call succeeds, so the log
// pauses as it does on a full disk.
//
// Writing a new snapshot repairs the loss of any file except the identity and the active
// segment.
func (d *Dir) CheckFiles() error {
	l, err := d.usableLog()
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

// checkedFiles holds the results of earlier calls of CheckFiles.
type checkedFiles struct {
	// intact holds the modification time at which each file was last found intact. A file is
	// read again only if that time changes. The active segment is not included.
	intact map[string]time.Time
	// segment and offset are where the log ended at the last successful check.
	segment uint64
	offset  int64
}

// A contentCheck reports whether a file still holds what this process expects. After an error the
// answer is unknown: the process may merely be out of file descriptors.
type contentCheck func() (intact bool, err error)

func (d *Dir) statFiles(l *log) error {
	intact := map[string]time.Time{}
	check := func(name string, content contentCheck) error {
		modified, err := d.fs.ModTime(d.file(name))
		if err != nil {
			return err
		}
		if last, ok := d.checked.intact[name]; !ok || !last.Equal(modified) {
			switch ok, err := content(); {
			case err != nil:
				return nil // the next call retries
			case !ok:
				return d.overwrittenError(name)
			}
		}
		intact[name] = modified
		return nil
	}
	if err := check(IdentityFile, d.identityIntact); err != nil {
		return err
	}
	snapshot := d.newestSnapshot()
	if snapshot.Index != 0 {
		if err := check(snapshotName(snapshot), d.newestSnapshotIntact); err != nil {
			return err
		}
	}
	for _, s := range l.segments[:max(len(l.segments)-1, 0)] {
		if s.end <= snapshot.Index {
			continue
		}
		if err := check(segmentName(s.number), func() (bool, error) { return d.segmentIntact(s.number) }); err != nil {
			return err
		}
	}
	d.checked.intact = intact
	if len(l.segments) == 0 {
		return nil
	}
	return d.checkActiveSegment(l)
}

func (d *Dir) overwrittenError(name string) error {
	return fmt.Errorf("%s was emptied or overwritten", d.file(name))
}

func (d *Dir) identityIntact() (bool, error) {
	stored := &Dir{path: d.path, fs: d.fs}
	err := stored.readIdentity()
	if errors.Is(err, ErrDamage) {
		return false, nil
	}
	return stored.identity.NodeID == d.identity.NodeID, err
}

var errPublishing = errors.New("a snapshot is being published")

func (d *Dir) newestSnapshotIntact() (bool, error) {
	if !d.publishing.TryLock() { // the file may be newer than its metadata
		return false, errPublishing
	}
	defer d.publishing.Unlock()
	snapshot := d.newestSnapshot()
	f, err := d.fs.Open(d.file(snapshotName(snapshot)))
	if err != nil {
		return false, err
	}
	defer f.Close()
	size, err := f.Size()
	return uint64(size) == snapshot.Bytes, err
}

// segmentIntact checks that an inactive segment ends where the next one's header says.
func (d *Dir) segmentIntact(number uint64) (bool, error) {
	next, err := d.fs.Open(d.file(segmentName(number + 1)))
	if err != nil {
		return false, err
	}
	defer next.Close()
	b := make([]byte, segmentHeadBytes)
	if err := readFull(next, b, 0); err != nil {
		return false, err
	}
	head, _, err := parseSegmentHead(b, d.identity.NodeID, number+1)
	if err != nil {
		return false, err
	}
	f, err := d.fs.Open(d.file(segmentName(number)))
	if err != nil {
		return false, err
	}
	defer f.Close()
	return recordEndsAt(f, head.prevEnd)
}

// checkActiveSegment checks both the current end of the log and its end at the last successful
// check, since a record that is written after an overwrite follows a gap.
func (d *Dir) checkActiveSegment(l *log) error {
	number := l.segments[len(l.segments)-1].number
	name := segmentName(number)
	if _, err := d.fs.ModTime(d.file(name)); err != nil {
		return err
	}
	if err := checkSameFile(l.file, d.file(name)); err != nil {
		return err
	}
	ends := []int64{l.offset}
	if d.checked.segment == number {
		ends = append(ends, d.checked.offset)
	}
	for _, end := range ends {
		switch ok, err := recordEndsAt(l.file, end); {
		case err != nil:
			return nil // the next call retries
		case !ok:
			return d.overwrittenError(name)
		}
	}
	d.checked.segment, d.checked.offset = number, l.offset
	return nil
}

// recordEndsAt reports whether a segment has the last byte of a record just before the offset.
// An older copy of the segment has a zero there.
func recordEndsAt(f File, offset int64) (bool, error) {
	if offset <= segmentHeadBytes {
		return true, nil
	}
	var last [1]byte
	err := readFull(f, last[:], offset-1)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return false, nil
	}
	return last[0] == writtenMark, err
}
