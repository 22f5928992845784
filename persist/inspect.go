package persist

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/raft"
)

// InspectOptions configures Inspect.
type InspectOptions struct {
	// FS is the file system; nil means OSFS(). Inspect never writes to it.
	FS FS
	// Deep verifies every snapshot in full. Otherwise only the headers are read.
	Deep bool
	// Seals adds the result of Contents.CheckSeals to Contents.Damage.
	Seals bool
	// Beside allows inspecting a directory that a node is using, instead of returning
	// ErrLocked. Concurrent writes may appear torn or missing.
	Beside bool
}

// Contents is the result of Inspect. It includes a torn tail and any files that the next
// Load would remove.
type Contents struct {
	Path     string
	Identity Identity
	// InUse means that a node had the directory open; see InspectOptions.Beside.
	InUse bool
	// Recovered is what Load would return. If the log is corrupt, it holds only the data
	// before the first corruption, and HardState is the last readable hard state. In that
	// case Term and Commit are lower bounds, and the actual vote is unknown.
	Recovered
	// Read indicates how much of the log was readable.
	Read      Extent
	Snapshots []SnapshotInfo // oldest first
	Segments  []SegmentInfo  // oldest first
	// Damage lists all problems found, including those that would not make Load fail (see
	// Stops). Most are DamageErrors.
	Damage []error

	dir   *Dir   // the directory, opened read-only
	first uint64 // number of the first segment that Load reads; earlier ones are needed only with an older snapshot
}

// Extent indicates how much of the log could be read.
type Extent uint8

const (
	ReadNothing Extent = iota // the hard state is unknown
	ReadPart                  // the log was readable up to the first corruption
	ReadAll                   // the whole log was readable
)

// SnapshotInfo describes a snapshot file. Meta.Sum is set only with InspectOptions.Deep.
type SnapshotInfo struct {
	Name string
	Meta raft.SnapshotMeta
	Err  error // non-nil if the file is invalid
}

// SegmentInfo describes a log segment file.
type SegmentInfo struct {
	Name    string
	Size    int64      // file size
	End     int64      // offset after the last valid record
	Records int        // number of valid records
	First   raft.Index // first index, or 0 if there are no entries
	Last    raft.Index
	Synced  bool // all earlier segments had been synced when this one was created

	head     segmentHead
	sum      uint32
	reported bool // an error about this segment's records is already in Contents.Damage
}

// Record is one record of the log.
type Record struct {
	Segment string
	Offset  int64
	Bytes   int64 // size on disk
	Synced  int64 // offset up to which the segment had been synced when the record was written
	Items   []Item
}

// Item is one part of a record.
type Item struct {
	Kind      string // "hardstate", "truncate", "entry", "reset", "head" or "seal"
	Index     raft.Index
	HardState raft.HardState
	Entry     raft.Entry // Data aliases the record
}

var itemNames = [...]string{itemHardState: "hardstate", itemTruncate: "truncate", itemEntry: "entry",
	itemReset: "reset", itemHead: "head", itemSeal: "seal"}

// livePasses limits how often Inspect rereads a directory that is in use and looks corrupt.
// The node may simply have created or retired a segment during the read.
const livePasses = 5

// InUse reports whether a process has locked a data directory. It changes nothing, but holds the lock
// for a moment if the lock is free.
func InUse(path string) (bool, error) {
	lock, err := readOnly(OSFS()).Lock(filepath.Join(path, lockName))
	switch {
	case errors.Is(err, ErrLocked):
		return true, nil
	case err != nil:
		return false, err
	}
	return false, lock.Close()
}

// Inspect reads a data directory as Load would, without modifying it, and continues past
// corruption where it can. Corruption is reported in Contents; an error means that the
// directory could not be read at all.
//
// Like Load, it holds all entries after the newest snapshot in memory.
func Inspect(path string, o InspectOptions) (*Contents, error) {
	if o.FS == nil {
		o.FS = OSFS()
	}
	ro := readOnly(o.FS)
	path = filepath.Clean(path)
	if _, err := ro.List(path); err != nil {
		return nil, err
	}
	lock, err := ro.Lock(filepath.Join(path, lockName))
	inUse := errors.Is(err, ErrLocked)
	switch {
	case inUse && !o.Beside:
		return nil, fmt.Errorf("data directory %s: %w", path, err)
	case err == nil:
		defer lock.Close()
	}
	for pass := 1; ; pass++ {
		c := &Contents{Path: path, InUse: inUse, dir: &Dir{path: path, fs: ro, opt: Options{FS: ro}}}
		err := c.read(o.Deep)
		if err == nil && o.Seals {
			err = c.recordDamage(c.CheckSeals())
		}
		if inUse && pass < livePasses && (errors.Is(err, fs.ErrNotExist) || len(c.Damage) > 0) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("data directory %s: %w", path, err)
		}
		return c, nil
	}
}

// Stops returns the errors in Damage that would make Load fail. It omits corrupt segments
// that only an older snapshot needs. It also omits corrupt snapshots, because Load falls
// back to an older one. If that fallback is impossible, Damage contains a separate error.
func (c *Contents) Stops() []error {
	var stops []error
	for _, d := range c.Damage {
		passed := slices.ContainsFunc(c.Snapshots, func(s SnapshotInfo) bool { return s.Err == d && errors.Is(d, ErrDamage) })
		var at *DamageError
		if errors.As(d, &at) && !passed {
			number, log := parseNumber(at.File, segmentSuffix)
			passed = log && number < c.first
		}
		if !passed {
			stops = append(stops, d)
		}
	}
	return stops
}

// recordDamage adds err to c.Damage if it indicates bad data. Otherwise it returns err.
func (c *Contents) recordDamage(err error) error {
	if err == nil || errors.Is(err, ErrDamage) || errors.Is(err, ErrFormat) || errors.Is(err, ErrIdentity) {
		if err != nil {
			c.Damage = append(c.Damage, err)
		}
		return nil
	}
	return err
}

func (c *Contents) read(deep bool) error {
	d := c.dir
	names, err := d.fs.List(d.path)
	if err != nil {
		return err
	}
	if err := c.recordDamage(d.readIdentity()); err != nil {
		return err
	}
	c.Identity = d.identity
	check := checkHeader
	if deep {
		check = checkContent
	}
	for _, name := range names {
		info, ok := d.inspectSnapshot(name, check)
		if !ok {
			continue
		}
		if err := c.recordDamage(info.Err); err != nil {
			return err
		}
		if info.Err == nil {
			c.Snapshot = &info.Meta
		}
		c.Snapshots = append(c.Snapshots, info)
	}
	if slices.Contains(names, DivergedFile) {
		c.noteDivergences()
	}
	numbers, old := segmentNumbers(names)
	if c.Identity.NodeID == 0 {
		if len(c.Damage) == 0 && (len(numbers) > 0 || len(c.Snapshots) > 0) {
			c.Damage = append(c.Damage, missingIdentity())
		}
		return nil
	}
	if len(numbers) == 0 {
		if d.logCreated || len(c.Snapshots) > 0 {
			c.Damage = append(c.Damage, damage(segmentName(1), 0, "the log is missing, including this member's vote"))
		} else {
			c.Read = ReadAll // the node's first startup was interrupted before anything was acknowledged
		}
		return nil
	}
	for _, n := range old {
		c.Notes = append(c.Notes, fmt.Sprintf("%s is no longer part of the log and will be removed at the next start", segmentName(n)))
	}
	return c.readLog(numbers, old)
}

// readLog replays the log without truncating or removing anything.
func (c *Contents) readLog(numbers, old []uint64) error {
	r := &replay{d: c.dir, snapshot: c.Snapshot}
	needed := r.skipCoveredSegments(numbers)
	c.first = needed[0]
	damaged, passed := false, 0
	for _, n := range numbers {
		err := r.readHead(n)
		if err := c.recordDamage(err); err != nil {
			return err
		}
		if damaged = err != nil && n >= c.first; damaged {
			break // later segments cannot be trusted
		}
		if n < c.first {
			passed = len(r.heads)
		}
	}
	for i, h := range r.heads {
		s := SegmentInfo{Name: segmentName(h.number), Size: h.size, Synced: h.flags&flagSynced != 0, head: h, sum: r.sums[i]}
		if err := c.measure(&s); err != nil {
			return err
		}
		c.Segments = append(c.Segments, s)
	}
	c.checkSegmentEnds(c.Segments[:min(passed+1, len(c.Segments))])
	r.heads, r.sums = r.heads[passed:], r.sums[passed:]
	damaged, err := c.readSegments(r, damaged)
	if err != nil {
		return err
	}
	c.Torn, c.HardState = r.torn, r.last.hard
	switch {
	case !damaged:
		c.Read = ReadAll
	case c.HardState != raft.HardState{}:
		c.Read = ReadPart
	}
	if len(r.heads) == 0 {
		return nil
	}
	if r.base > r.snapshotIndex() {
		c.Damage = append(c.Damage, r.gapError(needed, old, c.Snapshots))
		c.Entries = r.entries
		return nil
	}
	if damaged {
		// The readable part of the log may end before the snapshot.
		c.Entries = slices.DeleteFunc(r.entries, func(e raft.Entry) bool { return e.Index <= r.snapshotIndex() })
		return nil
	}
	if err := r.checkRebuildable(c.Snapshots); err != nil {
		c.Damage = append(c.Damage, err)
	}
	fits, err := r.alignWithSnapshot()
	if err := c.recordDamage(err); err != nil {
		return err
	}
	if !fits {
		c.Notes = append(c.Notes, mismatchNote(r.last.end, c.Snapshot.Index))
		r.last.end = r.snapshotIndex()
	}
	c.Entries = r.entries
	c.HardState.Commit = max(min(c.HardState.Commit, r.last.end), r.snapshotIndex())
	return nil
}

// mismatchNote describes a log that does not lead to the newest snapshot. A log that ends before the
// snapshot is the only trace that erasing the end of a log can leave, because the hard state is stored
// in the log too.
func mismatchNote(end, snapshot raft.Index) string {
	if end >= snapshot {
		return fmt.Sprintf("the log (up to index %d) does not match the snapshot at %d and will be reset to it at the next start", end, snapshot)
	}
	return fmt.Sprintf("the log ends at index %d, before the snapshot at %d, and will be reset to it at the next start; "+
		"unless the node crashed, its end was erased, with any entries after the snapshot", end, snapshot)
}

// readSegments replays the segments in r.heads up to the first corrupt or torn record, and reports
// whether it found corruption. If damaged is true, the segment that follows those in r.heads has a
// corrupt header.
func (c *Contents) readSegments(r *replay, damaged bool) (bool, error) {
	for i := range r.heads {
		cut, err := r.replaySegment(i)
		if err != nil {
			// Replay fails on the last readable segment because its successor seems to be
			// missing. Ignore that: the successor's corrupt header is already reported.
			if damaged && i == len(r.heads)-1 && errors.Is(err, ErrDamage) {
				return true, nil
			}
			if err := c.recordDamage(err); err != nil {
				return true, err
			}
			c.checkSegmentEnds(c.Segments[len(c.Segments)-len(r.heads)+i+1:]) // report which of the remaining segments are corrupt too
			return true, nil
		}
		r.ends = append(r.ends, r.last.end)
		if cut {
			for _, h := range r.heads[i+1:] {
				c.Notes = append(c.Notes, fmt.Sprintf("%s follows the torn record at %s@%d and will be removed at the next start", segmentName(h.number), r.torn.File, r.torn.Offset))
			}
			return damaged, nil
		}
	}
	return damaged, nil
}

// measure fills in the record count, end offset and index range of s.
func (c *Contents) measure(s *SegmentInfo) error {
	buf, err := c.dir.readFile(s.Name, s.Size)
	if err != nil {
		return err
	}
	s.End, err = s.scan(buf, func(rec *Record) error {
		s.Records++
		for _, it := range rec.Items {
			if it.Kind == itemNames[itemEntry] {
				if s.First == 0 {
					s.First = it.Entry.First()
				}
				s.Last = it.Entry.Index
			}
		}
		return nil
	})
	s.reported = err != nil
	return c.recordDamage(err)
}

// checkSegmentEnds checks that the valid records of each segment, except the last, end at the
// offset recorded in the next segment's header.
func (c *Contents) checkSegmentEnds(segments []SegmentInfo) {
	for i := range len(segments) - 1 {
		s, next := segments[i], segments[i+1].head
		if next.number == s.head.number+1 && s.End < next.prevEnd && !s.reported {
			c.Damage = append(c.Damage, damage(s.Name, s.End, "corrupt record"))
		}
	}
}

// scan calls visit for each valid record in a segment, and returns the offset at which
// those records end.
func (s *SegmentInfo) scan(buf []byte, visit func(*Record) error) (end int64, err error) {
	offset, prev := int64(segmentHeadBytes), s.sum
	for {
		h, headSum, ok := parseRecordHead(buf, place{node: s.head.node, segment: s.head.number, offset: offset})
		if !ok || h.prev != prev {
			return offset, nil
		}
		payload := buf[offset+recordHeadBytes:][:h.length]
		size := recordBytes(len(payload))
		if crc32.Checksum(buf[offset+recordHeadBytes:offset+size], castagnoli) != h.sum {
			return offset, nil
		}
		rec := Record{Segment: s.Name, Offset: offset, Bytes: size, Synced: h.synced}
		d := codec.NewReader(payload)
		for d.Left() > 0 {
			it, err := readItem(&d)
			if err != nil {
				return offset, damage(s.Name, offset, "%v", err)
			}
			rec.Items = append(rec.Items, Item{Kind: itemNames[it.kind], Index: raft.Index(it.n), HardState: it.hard, Entry: it.entry})
		}
		if err := visit(&rec); err != nil {
			return offset, err
		}
		offset, prev = offset+rec.Bytes, headSum
	}
}

// LastIndex returns the last index of the log, or the snapshot's index if the log is empty.
func (c *Contents) LastIndex() raft.Index {
	if n := len(c.Entries); n > 0 {
		return c.Entries[n-1].Index
	}
	if c.Snapshot != nil {
		return c.Snapshot.Index
	}
	return 0
}

// Records calls visit for the records of each segment, up to the segment's first invalid
// record. It holds one segment in memory at a time.
func (c *Contents) Records(visit func(*Record) error) error {
	for i := range c.Segments {
		s := &c.Segments[i]
		buf, err := c.dir.readFile(s.Name, s.Size)
		if err != nil {
			return err
		}
		if _, err := s.scan(buf, visit); err != nil {
			return err
		}
	}
	return nil
}

// OpenSnapshot opens one of c.Snapshots.
func (c *Contents) OpenSnapshot(meta raft.SnapshotMeta) (*SnapshotReader, error) {
	return c.dir.openSnapshot(snapshotName(meta))
}

// OpenSnapshotFile opens a standalone snapshot file, such as a backup. Its Meta has no Sum.
func OpenSnapshotFile(path string, f FS) (*SnapshotReader, error) {
	return standaloneDir(path, f).openSnapshot(filepath.Base(path))
}

// standaloneDir returns a read-only Dir for the directory that contains a standalone file.
func standaloneDir(file string, f FS) *Dir {
	if f == nil {
		f = OSFS()
	}
	return &Dir{path: filepath.Dir(file), fs: readOnly(f)}
}

// CheckSnapshotFile verifies a standalone snapshot file in full and returns its metadata.
// It returns a DamageError if the file is corrupt.
func CheckSnapshotFile(path string, f FS) (raft.SnapshotMeta, error) {
	return standaloneDir(path, f).readMeta(filepath.Base(path), checkContent)
}

// Meta returns the metadata in the file's header, and the file's size.
func (r *SnapshotReader) Meta() raft.SnapshotMeta { return r.meta }
