package persist

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/syncsh/syncsh/raft"
)

// HistoryDir, in a data directory, has the segments and snapshots that the log does not need any more, as
// they were. Nothing relies on them: it may be deleted at any time.
const HistoryDir = "history"

// History says how much is kept of what a compaction gives up. The zero value keeps
// nothing. The oldest goes first, after each snapshot, and whenever the disk has no
// space for the log or a snapshot.
type History struct {
	Bytes int64         // of its files but one snapshot; 0: no bound
	Age   time.Duration // that can be asked for; 0: no bound
}

// giveUp takes a file out of the directory, into the history if there is one. What
// can't be kept is removed: the history stops nobody.
func (d *Dir) giveUp(name string) error {
	if d.opt.History == (History{}) {
		return d.remove(name)
	}
	to := d.file(filepath.Join(HistoryDir, name))
	err := d.fs.Rename(d.file(name), to)
	if errors.Is(err, fs.ErrNotExist) { // the directory is not there yet, or was deleted
		if err = d.fs.MkdirAll(d.file(HistoryDir)); err == nil {
			err = d.fs.Rename(d.file(name), to)
		}
	}
	if err != nil {
		err = d.remove(name)
	}
	return err
}

// remove deletes a file that is no longer needed, unless somebody else already has.
func (d *Dir) remove(name string) error {
	if err := d.fs.Remove(d.file(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// part is a file of the history. A replay that can begin at the snapshot until, or behind
// it, does not need it.
type part struct {
	name  string
	size  int64
	until raft.SnapshotMeta
}

// trimHistory chooses among the snapshots that came into the history, given by their
// names, and keeps it within its bounds. It is called on the goroutine of a snapshot,
// never on that of the log.
func (d *Dir) trimHistory(fresh []string) {
	h := d.opt.History
	if h == (History{}) {
		return
	}
	d.trimming.Lock()
	defer d.trimming.Unlock()
	p, names, err := d.history()
	if err != nil {
		return // the next snapshot tries again
	}
	d.thinHistory(p, names, fresh)
	most := h.Bytes
	if one := int64(d.newestSnapshot().Bytes); one < most {
		most += one // where there is space for only one, all would go with it
	}
	d.shortenHistory(p, names, func(left int64, until time.Time) bool {
		return h.Bytes > 0 && left > most || h.Age > 0 && !until.IsZero() && time.Since(until) > h.Age
	})
}

// thinHistory removes fresh snapshots that are larger than the log from the last kept one
// to them: to play that is less work than to keep them. But what lies between two is
// removed as a whole, so that is a part of the bounds at most.
func (d *Dir) thinHistory(p *Past, names, fresh []string) {
	d.mu.Lock()
	tail := d.tail
	d.mu.Unlock()
	h := d.opt.History
	last, written := int64(0), time.Time{}
	if !p.has(1) {
		last = -apart // the history begins with its first snapshot
	}
	p.Snapshots = slices.DeleteFunc(p.Snapshots, func(s raft.SnapshotMeta) bool {
		name := snapshotName(s)
		if _, old := slices.BinarySearch(names, name); !old {
			return false
		}
		at := p.position(s.Index, tail)
		then, _ := p.dir.fs.ModTime(d.file(name))
		near := at-last < int64(s.Bytes) && (h.Bytes == 0 || at-last < h.Bytes/4) && (h.Age == 0 || then.Sub(written) < h.Age/2)
		if near && slices.Contains(fresh, name) && p.has(s.Index) {
			return d.fs.Remove(d.file(filepath.Join(HistoryDir, name))) == nil
		}
		last, written = at, then
		return false
	})
}

// has tells whether the log has the entry at an index. If not, nothing leads to a snapshot
// there: it came from another member or a backup, and the log goes on behind it.
func (p *Past) has(index raft.Index) (has bool) {
	_ = p.Entries(index-1, func(e raft.Entry, _ bool) error { // what can't be read is not there
		has = e.First() <= index
		return fs.SkipAll
	})
	return has
}

// shortenHistory removes the oldest parts for as long as more says so of the bytes
// that are left and of the time from which on the parts are not needed. It returns how
// many bytes it removed, and why a part could not be.
func (d *Dir) shortenHistory(p *Past, names []string, more func(left int64, until time.Time) bool) (removed int64, failed error) {
	parts, bytes := p.parts(names)
	for i, f := range parts {
		if i == 0 || f.until.Index != parts[i-1].until.Index {
			var at time.Time // of what lies before no snapshot: unknown
			if f.until.Index > 0 {
				at, _ = p.dir.fs.ModTime(d.file(snapshotName(f.until)))
			}
			if !more(bytes-removed, at) {
				break
			}
		}
		if err := d.fs.Remove(d.file(filepath.Join(HistoryDir, f.name))); err != nil {
			failed = cmp.Or(failed, err)
			continue
		}
		removed += f.size
	}
	return removed, failed
}

// withSpace runs write, and again for as long as it finds no space and the history has
// parts to remove: the oldest ones, of at least so many bytes.
func (d *Dir) withSpace(bytes int64, write func() error) error {
	for {
		err := write()
		if !errors.Is(spaceError(err), ErrNoSpace) {
			return err
		}
		removed, failed := d.shrinkHistory(bytes)
		if removed > 0 {
			continue
		}
		if failed != nil {
			err = fmt.Errorf("%w; cannot remove history files: %w", err, failed)
		}
		d.mu.Lock()
		d.tight = true
		d.mu.Unlock()
		return err
	}
}

// shrinkHistory removes at least so many bytes of the history, if it has them.
func (d *Dir) shrinkHistory(bytes int64) (removed int64, failed error) {
	d.trimming.Lock()
	defer d.trimming.Unlock()
	p, names, err := d.history()
	if err != nil {
		return 0, nil // there is none
	}
	all := int64(-1)
	return d.shortenHistory(p, names, func(left int64, _ time.Time) bool {
		all = max(all, left)
		return all-left < bytes
	})
}

// history reads what there is, and the names of what is in the history: of thousands of
// files only the new ones. The caller holds trimming.
func (d *Dir) history() (*Past, []string, error) {
	all, err := d.fs.List(d.path) // files move from there into the history
	if err != nil {
		return nil, nil, err
	}
	names, err := d.fs.List(d.file(HistoryDir))
	if err == nil && (len(names) == 0 || d.log == nil) {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, nil, err
	}
	p := &Past{dir: &Dir{path: d.path, fs: pastFS{readOnly(d.fs)}, identity: Identity{NodeID: d.log.id}}, heads: d.heads}
	p.read(append(all, names...))
	d.heads = p.heads
	return p, names, nil
}

// parts are the files of the history, the oldest first, and how large they are.
func (p *Past) parts(names []string) (parts []part, bytes int64) {
	add := func(name string, size int64, from int) {
		if _, old := slices.BinarySearch(names, name); !old {
			return
		}
		f := part{name: name, size: size}
		if from < len(p.Snapshots) {
			f.until = p.Snapshots[from]
		}
		parts, bytes = append(parts, f), bytes+size
	}
	for i, s := range p.Snapshots {
		add(snapshotName(s), int64(s.Bytes), i+1)
	}
	for i, s := range p.segments[:max(len(p.segments)-1, 0)] {
		end := p.segments[i+1].from
		from, _ := slices.BinarySearchFunc(p.Snapshots, end, func(m raft.SnapshotMeta, i raft.Index) int { return cmp.Compare(m.Index, i) })
		add(segmentName(s.number), s.size, from)
	}
	slices.SortStableFunc(parts, func(a, b part) int { return cmp.Compare(a.until.Index-1, b.until.Index-1) }) // 0 is the end
	return parts, bytes
}

// logEnd is where the last segment ends.
type logEnd struct {
	index  raft.Index
	offset int64
}

// apart is more than any log has: the distance of what no log connects.
const apart = 1 << 50

// position is about how many bytes of log lie before an index.
func (p *Past) position(index raft.Index, end logEnd) (at int64) {
	for i, s := range p.segments {
		if i > 0 && s.number != p.segments[i-1].number+1 {
			at += apart
		}
		next, size := end.index, end.offset
		if i+1 < len(p.segments) {
			next, size = p.segments[i+1].from, s.size
		}
		if index <= next {
			return at + int64(float64(size)*float64(index-min(s.from, index))/float64(max(next-min(s.from, next), 1)))
		}
		at += size
	}
	return at
}
