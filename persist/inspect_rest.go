package persist

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/syncsh/syncsh/raft"
)

// This file covers the parts of a data directory that Inspect does not read, because Load
// does not depend on them.

// OtherFiles returns the names of the files and subdirectories that neither Inspect nor
// CheckHistory reads, such as notes. It omits the lock and the spare segment, which hold no
// data.
func (c *Contents) OtherFiles() ([]string, error) {
	names, err := c.dir.fs.List(c.Path)
	return slices.DeleteFunc(names, func(name string) bool {
		return isLogOrSnapshot(name) || slices.Contains([]string{IdentityFile, lockName, spareName, HistoryDir}, name)
	}), err
}

func isLogOrSnapshot(name string) bool {
	_, segment := parseNumber(name, segmentSuffix)
	_, snapshot := parseSnapshotName(name)
	return segment || snapshot
}

// ReadNote returns the content that Dir.WriteNote stored, or fs.ErrNotExist.
func (c *Contents) ReadNote(name string) ([]byte, error) { return c.dir.ReadNote(name) }

// Unfinished returns ErrUnfinished if a Recover or Restore was interrupted in the directory,
// as Open would.
func (c *Contents) Unfinished() error { return c.dir.checkRebuildFinished() }

// CheckSeals checks the record that closes each segment of the log, except the last segment.
// Load reads that record only if the next segment is missing.
func (c *Contents) CheckSeals() error {
	if len(c.Damage) > 0 { // in a corrupt log, the valid records may end before the seal
		return nil
	}
	for _, s := range c.Segments[:max(len(c.Segments)-1, 0)] {
		if err := c.dir.checkSealed(s.head.number, nil); err != nil {
			return err
		}
	}
	return nil
}

// HistoryCheck is the result of CheckHistory. Its file names are relative to the data
// directory.
type HistoryCheck struct {
	Segments, Snapshots int      // number of files checked
	Damage              []error  // at most one per file
	Gaps                []string // descriptions of missing segments, and of a history that is ahead of the log
	Unchecked           []string // other files
}

// CheckHistory verifies the checksums of all segments and snapshots in HistoryDir. Corruption
// is reported in the result; an error means that a file could not be read.
func (c *Contents) CheckHistory() (h HistoryCheck, err error) {
	names, err := c.dir.fs.List(c.dir.file(HistoryDir))
	if errors.Is(err, fs.ErrNotExist) {
		names, err = c.dir.fs.List(c.Path)
		if slices.Contains(names, HistoryDir) { // a link to a volume that is not mounted
			h.Unchecked = []string{HistoryDir}
		}
		return h, err
	}
	if err != nil {
		return h, err
	}
	history := &Dir{path: c.dir.file(HistoryDir), fs: c.dir.fs, identity: c.Identity}
	both := &Dir{path: c.Path, fs: pastFS{c.dir.fs}, identity: c.Identity}
	var newest raft.Index // the index of the newest snapshot in the history
	for _, name := range names {
		var problem error
		if info, ok := history.inspectSnapshot(name, checkContent); ok {
			h.Snapshots++
			if problem = info.Err; problem == nil {
				newest = max(newest, info.Meta.Index)
			}
		} else if number, ok := parseNumber(name, segmentSuffix); ok && c.Identity.NodeID != 0 { // a segment's checksums include the node ID
			h.Segments++
			successor := &replay{d: both}
			if err := successor.readHead(number + 1); errors.Is(err, fs.ErrNotExist) {
				h.Gaps = append(h.Gaps, fmt.Sprintf("the history has a gap: %s is missing", segmentName(number+1)))
			} // any other problem is reported when the successor itself is checked
			problem = history.checkSealed(number, successor.heads)
		} else {
			h.Unchecked = append(h.Unchecked, filepath.Join(HistoryDir, name))
		}
		if err := h.add(name, problem); err != nil {
			return h, err
		}
	}
	if end := c.LastIndex(); newest > end && len(c.Damage) == 0 {
		h.Gaps = append(h.Gaps, fmt.Sprintf("the log ends at index %d, before the history's snapshot at %d: its end was erased, "+
			"or it was put back to an earlier copy; move %s/ elsewhere", end, newest, HistoryDir))
	}
	return h, nil
}

// add records the problem of a file if the problem indicates bad data. Otherwise it returns the problem.
func (h *HistoryCheck) add(name string, problem error) error {
	name = filepath.Join(HistoryDir, name)
	if d, ok := errors.AsType[*DamageError](problem); ok {
		h.Damage = append(h.Damage, damage(name, d.Offset, "%s", d.Reason))
	} else if errors.Is(problem, ErrFormat) || errors.Is(problem, ErrIdentity) {
		h.Damage = append(h.Damage, damage(name, 0, "%v", problem))
	} else {
		return problem
	}
	return nil
}

// checkSealed checks a segment that is no longer written to. The successor argument holds the header of
// the next segment, or is empty if that header is unavailable.
func (d *Dir) checkSealed(number uint64, successor []segmentHead) (err error) {
	r := &replay{d: d}
	if err := r.readHead(number); err != nil {
		return err
	}
	s := SegmentInfo{Name: segmentName(number), head: r.heads[0], sum: r.sums[0]}
	if r.buf, err = d.readFile(s.Name, s.head.size); err != nil {
		return err
	}
	if r.offset, err = s.scan(r.buf, func(*Record) error { return nil }); err != nil {
		return err
	}
	if len(successor) > 0 && r.offset < successor[0].prevEnd {
		return damage(s.Name, r.offset, "corrupt record")
	}
	_, err = r.classifyInvalidRecord(0, r.offset+recordAlign) // a crash may have torn the seal
	return err
}

// FirstGap returns the first range of entries that is missing between two snapshots, including
// those in HistoryDir. It returns zeros if there is none.
func (c *Contents) FirstGap() (first, last raft.Index, err error) {
	if len(c.Snapshots) == 0 {
		return 0, 0, nil
	}
	p, err := OpenPast(c.Path, c.dir.fs)
	if err != nil || len(p.Snapshots) < 2 {
		return 0, 0, err
	}
	first, last = p.Snapshots[0].Index+1, c.Snapshots[len(c.Snapshots)-1].Meta.Index
	done := errors.New("done")
	err = p.Entries(first-1, func(e raft.Entry, _ bool) error {
		if e.First() > first || first > last {
			last = min(last, e.First()-1)
			return done
		}
		first = e.Index + 1
		return nil
	})
	if errors.Is(err, done) {
		err = nil
	}
	if err != nil || first > last {
		return 0, 0, err
	}
	return first, last, nil
}
