package persist

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/raft"
)

// Past is the log and the snapshots of a data directory as far back as they are
// there, in the directory and in its history. It reads beside a node that uses the
// directory, and changes nothing.
type Past struct {
	Identity  Identity
	Snapshots []raft.SnapshotMeta // ascending; without their sums
	segments  []begun             // ascending; there may be gaps
	dir       *Dir
	heads     map[string]head // by names of files, those that were read
}

// head is what a file begins with: a snapshot's, or a segment's if that has a number. It
// stays what it is.
type head struct {
	snapshot raft.SnapshotMeta
	segment  begun
}

// begun is a segment and the index at which the log was when it was begun.
type begun struct {
	number uint64
	size   int64
	from   raft.Index
	synced bool // all before it was synced
}

// OpenPast looks into a data directory. f may be nil: the system's.
func OpenPast(path string, f FS) (*Past, error) {
	if f == nil {
		f = OSFS()
	}
	p := &Past{dir: &Dir{path: filepath.Clean(path), fs: pastFS{readOnly(f)}}}
	names, err := p.dir.fs.List(p.dir.path)
	if err != nil {
		return nil, err
	}
	if err := p.dir.readIdentity(); err != nil {
		return nil, err
	}
	p.Identity = p.dir.identity
	p.read(names)
	return p, nil
}

// read finds the files. One that can't be read, or is not there any more, is as if
// it was not there.
func (p *Past) read(names []string) {
	heads := make(map[string]head, len(names))
	for _, name := range names {
		if _, twice := heads[name]; twice { // it moved into the history meanwhile
			continue
		}
		h, ok := p.heads[name]
		if !ok {
			if h, ok = p.dir.headOf(name); !ok {
				continue
			}
		}
		if h.segment.number > 0 {
			p.segments = append(p.segments, h.segment)
		} else {
			p.Snapshots = append(p.Snapshots, h.snapshot)
			h.snapshot.Config = raft.Configuration{} // not needed when the files are read again
		}
		heads[name] = h
	}
	p.heads = heads
	slices.SortFunc(p.segments, func(a, b begun) int { return cmp.Compare(a.number, b.number) }) // names are longer from a million on
	slices.SortFunc(p.Snapshots, func(a, b raft.SnapshotMeta) int { return cmp.Compare(a.Index, b.Index) })
}

// headOf reads the head of a file; ok is false if it has none.
func (d *Dir) headOf(name string) (h head, ok bool) {
	if n, is := parseNumber(name, segmentSuffix); is {
		s, err := d.begunAt(n)
		return head{segment: s}, err == nil
	}
	info, is := d.lookAt(name, false)
	return head{snapshot: info.Meta}, is && info.Err == nil
}

// begunAt reads how a segment begins.
func (d *Dir) begunAt(number uint64) (s begun, err error) {
	name := segmentName(number)
	f, err := d.fs.Open(d.file(name))
	if err != nil {
		return s, err
	}
	defer f.Close()
	b := make([]byte, segmentOverhead)
	if err := readFull(f, b, 0); err != nil {
		return s, err
	}
	h, _, err := parseSegmentHead(b, d.identity.NodeID, number)
	if err != nil {
		return s, err
	}
	if size, err := f.Size(); err != nil || size != h.size {
		return s, damage(name, size, "truncated file: %v", err)
	}
	rec, _, ok := parseRecordHead(b, place{node: h.node, segment: number, offset: segmentHeadBytes})
	if !ok {
		return s, damage(name, segmentHeadBytes, "corrupt record")
	}
	r := codec.NewReader(b[segmentHeadBytes+recordHeadBytes:][:rec.length])
	it, err := readItem(&r)
	if err != nil || it.kind != itemHead {
		return s, damage(name, segmentHeadBytes, "the first record has no head item: %v", err)
	}
	return begun{number: number, size: h.size, from: raft.Index(it.n), synced: h.flags&flagSynced != 0}, nil
}

// Starts are the indexes at which segments of the log begin, ascending: to find a
// place in a long log by looking at a few.
func (p *Past) Starts() []raft.Index {
	starts := make([]raft.Index, len(p.segments))
	for i, s := range p.segments {
		starts[i] = s.from
	}
	return starts
}

// Entries calls visit for the entries behind an index, in their order, up to the end of
// the log. Where segments are missing, and where the log goes on behind a snapshot that
// was installed, indexes are missing between two entries. committed says that the entry
// is known to be: of the last ones a node stores that later. Of a segment that is being
// written what is whole counts.
func (p *Past) Entries(after raft.Index, visit func(e raft.Entry, committed bool) error) (err error) {
	defer func() {
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("the node removed part of its history during the read; try again: %w", err)
		}
	}()
	at := 0
	for i, s := range p.segments {
		if s.from <= after {
			at = i
		}
	}
	r, i := &replay{d: p.dir}, 0 // the segment is the replay's ith
	for ; at < len(p.segments); at++ {
		if i == 0 {
			if err := r.readHead(p.segments[at].number); err != nil {
				return err
			}
		}
		more := at+1 < len(p.segments)
		follows := more && p.segments[at+1].number == p.segments[at].number+1
		if follows { // its head says where this one ends
			if err := r.readHead(p.segments[at+1].number); err != nil {
				return err
			}
		}
		if err := r.walk(i, func() error { return r.give(after, r.last.hard.Commit, visit) }); err != nil {
			return err
		}
		if i++; more && !follows {
			r, i = &replay{d: p.dir}, 0 // what was not committed may have been replaced in a missing one
		}
	}
	return r.give(after, r.last.end, visit)
}

// walkBytes is how much of a segment walk reads at once.
const walkBytes = 1 << 20

// walk replays segment i as far as it is needed: each is called behind each record, and
// its error ends the walk.
func (r *replay) walk(i int, each func() error) error {
	name, size, last := segmentName(r.heads[i].number), r.heads[i].size, i == len(r.heads)-1
	f, err := r.d.fs.Open(r.d.file(name))
	if err != nil {
		return err
	}
	defer f.Close()
	var window []byte // of the segment, from offset from on
	from := int64(0)
	at := func(offset, n int64) ([]byte, error) {
		if offset+n > from+int64(len(window)) {
			from = offset
			r.buf = slices.Grow(r.buf[:0], int(max(n, walkBytes)))
			window = r.buf[:min(max(n, walkBytes), size-offset)]
			if err := readFull(f, window, offset); err != nil {
				return nil, err
			}
		}
		return window[offset-from:][:n], nil
	}
	r.offset, r.prev = segmentHeadBytes, r.sums[i]
	for last || r.offset != r.heads[i+1].prevEnd || r.prev != r.heads[i+1].prevSum {
		var head, rec []byte
		var h recordHead
		var sum uint32
		ok := r.offset+recordHeadBytes <= size
		if ok {
			if head, err = at(r.offset, recordHeadBytes); err != nil {
				return err
			}
			h, sum, ok = parseHeadIn(head, place{node: r.heads[i].node, segment: r.heads[i].number, offset: r.offset}, size-r.offset)
		}
		if ok {
			if rec, err = at(r.offset, recordBytes(int(h.length))); err != nil {
				return err
			}
			ok = h.prev == r.prev && crc32.Checksum(rec[recordHeadBytes:], castagnoli) == h.sum
		}
		if ok {
			// The entries keep their payload, and the buffer is used again.
			err = r.record(i, bytes.Clone(rec[recordHeadBytes:][:h.length]))
		}
		switch {
		case last && (!ok || err != nil): // it is written there, or a segment was begun meanwhile
			return nil
		case !ok:
			return damage(name, r.offset, "corrupt record")
		case err != nil:
			return damage(name, r.offset, "%v", err)
		}
		if err := each(); err != nil {
			return err
		}
		r.offset, r.prev = r.offset+int64(len(rec)), sum
	}
	return nil
}

// give passes the entries up to an index on and forgets them.
func (r *replay) give(after, to raft.Index, visit func(e raft.Entry, committed bool) error) error {
	n := 0
	for ; n < len(r.entries) && r.entries[n].Index <= to; n++ {
		e := r.entries[n]
		r.base, r.first = e.Index, 0
		if e.Index <= after {
			continue
		}
		if err := visit(e, e.Index <= r.last.hard.Commit); err != nil {
			return err
		}
	}
	r.entries = slices.Delete(r.entries, 0, n)
	return nil
}

// OpenSnapshot opens one of Snapshots. It may have been removed since.
func (p *Past) OpenSnapshot(meta raft.SnapshotMeta) (*SnapshotReader, error) {
	return p.dir.openSnapshot(snapshotName(meta))
}

// WriteSnapshotFile makes the file of a snapshot outside of a data directory, with the
// content that dump writes. path appears once it is whole, on disk and checked; what
// was there is replaced.
func WriteSnapshotFile(path string, meta raft.SnapshotMeta, dump func(io.Writer) error) (raft.SnapshotMeta, error) {
	d := &Dir{path: filepath.Dir(path), fs: OSFS()}
	w, err := d.createSnapshot(filepath.Base(path)+tmpSuffix, meta)
	if err != nil {
		return meta, err
	}
	defer w.Abort()
	err = dump(w)
	if err == nil {
		w.end()
		err = w.err
	}
	if err == nil {
		err = w.close()
	}
	if err == nil {
		err = d.verify(w.tmp, w.meta)
	}
	if err == nil {
		err = d.fs.Rename(d.file(w.tmp), path)
	}
	if err == nil {
		err = d.fs.SyncDir(d.path)
	}
	return w.meta, err
}

// pastFS shows the files of a data directory and of its history as those of one
// directory. Files move from the first to the second, so it is asked first.
type pastFS struct{ FS }

func inHistory(path string) string {
	return filepath.Join(filepath.Dir(path), HistoryDir, filepath.Base(path))
}

func (p pastFS) Open(path string) (File, error) {
	f, err := p.FS.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return p.FS.Open(inHistory(path))
	}
	return f, err
}

func (p pastFS) ModTime(path string) (time.Time, error) {
	t, err := p.FS.ModTime(path)
	if errors.Is(err, fs.ErrNotExist) {
		return p.FS.ModTime(inHistory(path))
	}
	return t, err
}

func (p pastFS) List(path string) ([]string, error) {
	names, err := p.FS.List(path)
	if err != nil {
		return nil, err
	}
	old, err := p.FS.List(filepath.Join(path, HistoryDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return append(names, old...), nil
}
