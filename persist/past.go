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

// Past is a read-only view of all segments and snapshots in a data directory and its
// history. It may be used while a node is running in the directory.
type Past struct {
	Identity  Identity
	Snapshots []raft.SnapshotMeta // oldest first, without Sum
	Torn      *Torn               // the unfinished write that LogEnd or CheckEnd last found at the end of the log
	segments  []segmentStart      // oldest first; there may be gaps
	dir       *Dir
	heads     map[string]head // cached file headers by name
	newest    uint64          // highest segment number when p was opened, even if that segment is unreadable
	unread    []unreadHead
}

// unreadHead is a file whose header could not be read. segment is 0 for a snapshot.
type unreadHead struct {
	name    string
	segment uint64
	err     error
}

// head is the immutable header of a segment or, if segment.number is 0, of a snapshot.
type head struct {
	snapshot raft.SnapshotMeta
	segment  segmentStart
}

// A segmentStart describes a segment, including the last log index that precedes it.
type segmentStart struct {
	number uint64
	size   int64
	from   raft.Index
	synced bool // all earlier segments had been synced
}

// OpenPast opens a data directory for reading its history. A nil f means OSFS().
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
	if numbers, _ := segmentNumbers(names); len(numbers) > 0 {
		p.newest = slices.Max(numbers)
	}
	return p, nil
}

// CheckEnd returns an error if the newest segment is missing or corrupt. Entries treats a segment
// with an unreadable header as a gap, and a zeroed record as the end, so the log would seem to end
// earlier than it does.
func (p *Past) CheckEnd() error {
	_, err := p.LogEnd()
	return err
}

// LogEnd returns the index at which the log ends, regardless of the snapshots. It fails in the same
// cases as CheckEnd.
func (p *Past) LogEnd() (raft.Index, error) {
	switch {
	case p.newest == 0 && (p.dir.logCreated || len(p.Snapshots) > 0):
		return 0, damage(segmentName(1), 0, "the log is missing")
	case p.newest == 0:
		return 0, nil
	}
	r := &replay{d: p.dir, verifyEnd: true}
	if err := r.readHead(p.newest); err != nil {
		return 0, err
	}
	if _, err := p.dir.readSegmentStart(p.newest); err != nil {
		return 0, err
	}
	err := r.walk(0, func() error { return r.deliver(r.last.end, r.last.hard.Commit, nil) })
	p.Torn = r.torn
	if err != nil || !r.sealed {
		return r.last.end, err
	}
	_, err = p.dir.readSegmentStart(p.newest + 1) // a running node may have started the next segment meanwhile
	if errors.Is(err, fs.ErrNotExist) {
		return 0, damage(segmentName(p.newest+1), 0, "file is missing")
	}
	return r.last.end, err
}

// CheckHeaders returns an error if p omits a segment or snapshot because its header is corrupt or
// can't be read. It leaves the newest segment to CheckEnd, since a node may be creating it.
func (p *Past) CheckHeaders() error {
	var failed []error
	for _, u := range p.unread {
		if u.segment == 0 || u.segment != p.newest {
			failed = append(failed, u.err)
		}
	}
	switch len(failed) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("part of the history is unreadable: %w", failed[0])
	}
	return fmt.Errorf("part of the history is unreadable: %w (%d files in all)", failed[0], len(failed))
}

// read loads the headers of the named files, skipping any that are unreadable or have
// disappeared.
func (p *Past) read(names []string) {
	heads := make(map[string]head, len(names))
	for _, name := range names {
		if _, twice := heads[name]; twice { // the file moved into the history during the listing
			continue
		}
		h, ok := p.heads[name]
		if !ok {
			var err error
			if h, ok, err = p.dir.readFileHead(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
				number, _ := parseNumber(name, segmentSuffix)
				p.unread = append(p.unread, unreadHead{name, number, err})
			}
			if !ok || err != nil {
				continue
			}
		}
		if h.segment.number > 0 {
			p.segments = append(p.segments, h.segment)
		} else {
			p.Snapshots = append(p.Snapshots, h.snapshot)
			h.snapshot.Config = raft.Configuration{} // not needed in the cache
		}
		heads[name] = h
	}
	p.heads = heads
	slices.SortFunc(p.segments, func(a, b segmentStart) int { return cmp.Compare(a.number, b.number) }) // names do not sort numerically beyond 999999
	slices.SortFunc(p.Snapshots, func(a, b raft.SnapshotMeta) int { return cmp.Compare(a.Index, b.Index) })
}

// readFileHead reads the header of a segment or snapshot. ok is false for any other file.
func (d *Dir) readFileHead(name string) (h head, ok bool, err error) {
	if n, is := parseNumber(name, segmentSuffix); is {
		s, err := d.readSegmentStart(n)
		return head{segment: s}, true, err
	}
	info, is := d.inspectSnapshot(name, checkHeader)
	return head{snapshot: info.Meta}, is, info.Err
}

// readSegmentStart reads a segment's header and first record.
func (d *Dir) readSegmentStart(number uint64) (s segmentStart, err error) {
	name := segmentName(number)
	f, err := d.fs.Open(d.file(name))
	if err != nil {
		return s, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return s, fmt.Errorf("%s: %w", name, err)
	}
	if size < segmentOverhead {
		return s, damage(name, 0, "file has only %d bytes", size)
	}
	b := make([]byte, segmentOverhead)
	if err := readFull(f, b, 0); err != nil {
		return s, fmt.Errorf("%s: %w", name, err)
	}
	h, _, err := parseSegmentHead(b, d.identity.NodeID, number)
	if err != nil {
		return s, err
	}
	if size != h.size {
		return s, damage(name, min(size, h.size), "file has %d bytes instead of %d", size, h.size)
	}
	rec, _, ok := parseRecordHead(b, place{node: h.node, segment: number, offset: segmentHeadBytes})
	if !ok {
		return s, damage(name, segmentHeadBytes, "corrupt record")
	}
	r := codec.NewReader(b[segmentHeadBytes+recordHeadBytes:][:rec.length])
	it, err := readItem(&r)
	if err != nil {
		return s, damage(name, segmentHeadBytes, "%v", err)
	}
	if it.kind != itemHead {
		return s, damage(name, segmentHeadBytes, "the first record has no head item")
	}
	return segmentStart{number: number, size: h.size, from: raft.Index(it.n), synced: h.flags&flagSynced != 0}, nil
}

// Starts returns, for each segment in order, the last log index that precedes it. These
// indexes are cheap starting points for searching a long log.
func (p *Past) Starts() []raft.Index {
	starts := make([]raft.Index, len(p.segments))
	for i, s := range p.segments {
		starts[i] = s.from
	}
	return starts
}

// Entries calls visit for each entry after the given index, in order. The indexes have gaps
// where segments are missing or a snapshot was installed. The committed argument is true if
// the entry is known to be committed. It may be false for the newest entries, because the
// stored commit index lags. In the active segment, only complete records are read.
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
	r, i := &replay{d: p.dir}, 0 // i indexes r.heads
	for ; at < len(p.segments); at++ {
		if i == 0 {
			if err := r.readHead(p.segments[at].number); err != nil {
				return err
			}
		}
		more := at+1 < len(p.segments)
		follows := more && p.segments[at+1].number == p.segments[at].number+1
		if follows { // the next segment's header records where this one ends
			if err := r.readHead(p.segments[at+1].number); err != nil {
				return err
			}
		}
		if err := r.walk(i, func() error { return r.deliver(after, r.last.hard.Commit, visit) }); err != nil {
			return err
		}
		i++
		if more && !follows {
			r, i = &replay{d: p.dir}, 0 // drop the uncommitted entries, since the missing segment may have held entries that replaced them
		}
	}
	return r.deliver(after, r.last.end, visit)
}

const walkBytes = 1 << 20

// walk replays segment i incrementally. It invokes the callback after every record and
// stops at the first error.
func (r *replay) walk(i int, each func() error) error {
	r.offset, r.prev = segmentHeadBytes, r.sums[i]
	return r.resume(i, each)
}

// resume is like walk, but starts after the last record that was read.
func (r *replay) resume(i int, each func() error) error {
	name := segmentName(r.heads[i].number)
	size := r.heads[i].size
	last := i == len(r.heads)-1
	f, err := r.d.fs.Open(r.d.file(name))
	if err != nil {
		return err
	}
	defer f.Close()
	var window []byte // the buffered part of the segment; the variable from holds its offset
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
	for last || r.offset != r.heads[i+1].prevEnd || r.prev != r.heads[i+1].prevSum {
		var head, rec []byte
		blank := true // the header is all zeros; reading rec may overwrite head
		var h recordHead
		var sum uint32
		ok := r.offset+recordHeadBytes <= size
		if ok {
			if head, err = at(r.offset, recordHeadBytes); err != nil {
				return err
			}
			blank = allZero(head)
			h, sum, ok = parseHeadIn(head, place{node: r.heads[i].node, segment: r.heads[i].number, offset: r.offset}, size-r.offset)
		}
		if ok {
			if rec, err = at(r.offset, recordBytes(int(h.length))); err != nil {
				return err
			}
			ok = h.prev == r.prev && crc32.Checksum(rec[recordHeadBytes:], castagnoli) == h.sum
		}
		if ok {
			// Copy the payload: the entries alias it, and the buffer is reused.
			err = r.applyRecord(i, bytes.Clone(rec[recordHeadBytes:][:h.length]))
		}
		unreadableTail := last && !ok
		switch {
		case unreadableTail && !r.tailing && (!blank || r.verifyEnd):
			return r.checkEnd(f, i)
		case last && (!ok || err != nil): // a write is in progress, or a new segment has been started
			return nil
		case !ok:
			return damage(name, r.offset, "corrupt record")
		case err != nil:
			return damage(name, r.offset, "%v", err)
		}
		r.offset, r.prev = r.offset+int64(len(rec)), sum
		if err := each(); err != nil {
			return err
		}
	}
	return nil
}

// checkEnd returns an error if the invalid record at r.offset of the newest segment is corrupt, by the
// rules of Load. A running node may be writing the record, so the record counts as corrupt only if two
// reads agree.
func (r *replay) checkEnd(f File, i int) (corruption error) {
	whole := replay{heads: r.heads, offset: r.offset, buf: make([]byte, r.heads[i].size)}
	at := place{node: r.heads[i].node, segment: r.heads[i].number, offset: r.offset}
	for range 2 {
		if err := readFull(f, whole.buf, 0); err != nil {
			return err
		}
		next := r.offset + recordAlign
		if h, _, ok := parseRecordHead(whole.buf, at); ok {
			next = r.offset + recordBytes(int(h.length))
			if crc32.Checksum(whole.buf[r.offset+recordHeadBytes:next], castagnoli) == h.sum {
				return nil // the write has completed meanwhile
			}
		}
		if _, corruption = whole.classifyInvalidRecord(i, next); corruption == nil {
			r.torn = whole.torn
			return nil
		}
	}
	return corruption
}

// deliver removes the entries with Index <= to from r, and visits those with Index > after.
func (r *replay) deliver(after, to raft.Index, visit func(e raft.Entry, committed bool) error) error {
	n := 0
	for ; n < len(r.entries) && r.entries[n].Index <= to; n++ {
		e := r.entries[n]
		r.base, r.baseTerm = e.Index, 0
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

// OpenSnapshot opens one of p.Snapshots. It fails if the file has since been removed.
func (p *Past) OpenSnapshot(meta raft.SnapshotMeta) (*SnapshotReader, error) {
	return p.dir.openSnapshot(snapshotName(meta))
}

// WriteSnapshotFile creates a standalone snapshot file, calling dump to write its content.
// Once the file is complete, synced and verified, it is atomically renamed to path.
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

// pastFS presents a data directory and its history as a single directory. It tries the data
// directory first, because files move from there into the history.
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
