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

// InspectOptions say how closely a directory is looked at.
type InspectOptions struct {
	// FS is the file system; nil means OSFS(). It is only read from.
	FS FS
	// Deep reads every snapshot to its end; otherwise only the heads.
	Deep bool
	// Beside reads a directory although a node uses it: what the node writes
	// meanwhile may show as torn or missing. Otherwise ErrLocked.
	Beside bool
}

// Contents is what a look at a data directory found. Nothing was changed: a torn
// tail is still there, and so is what the next Load would tidy away.
type Contents struct {
	Path     string
	Identity Identity
	// InUse says that a node had the directory open; see InspectOptions.Beside.
	InUse bool
	// Recovered is as Load would return it, if the log was read to its end; else it
	// is what there is up to the first damage. HardState is then the last one that
	// could be read. Term and Commit never go back, so the real ones are at least
	// these; the vote may be any.
	Recovered
	// Read says how far that is.
	Read      Extent
	Snapshots []SnapshotInfo // ascending
	Segments  []SegmentInfo  // ascending
	// Damage is all that makes the directory unusable or would be lost with it;
	// most are DamageErrors.
	Damage []error

	dir   *Dir   // to read from
	first uint64 // segment that Load reads; those in front of it are for an older snapshot
}

// Extent is how far the log could be read.
type Extent uint8

const (
	ReadNothing Extent = iota // no hard state was read: there is one, and it is unknown
	ReadPart                  // up to a damage
	ReadAll                   // to its end
)

// SnapshotInfo is a snapshot's file. Meta.Sum is known after a deep look only.
type SnapshotInfo struct {
	Name string
	Meta raft.SnapshotMeta
	Err  error // why it is not good
}

// SegmentInfo is a file of the log.
type SegmentInfo struct {
	Name    string
	Size    int64      // of the file
	End     int64      // behind its last good record
	Records int        // good ones
	First   raft.Index // of its entries; 0 if it has none
	Last    raft.Index
	Synced  bool // all before the segment was synced when it was begun

	head     segmentHead
	sum      uint32
	reported bool // an error in its records is in Contents.Damage
}

// Record is one record of the log.
type Record struct {
	Segment string
	Offset  int64
	Bytes   int64 // that it takes in the file
	Synced  int64 // up to where the segment was synced when it was written
	Items   []Item
}

// Item is one part of a record.
type Item struct {
	Kind      string // hardstate, truncate, entry, reset, head, seal
	Index     raft.Index
	HardState raft.HardState
	Entry     raft.Entry // Data aliases the record
}

var itemNames = [...]string{itemHardState: "hardstate", itemTruncate: "truncate", itemEntry: "entry",
	itemReset: "reset", itemHead: "head", itemSeal: "seal"}

// livePasses is how often a directory in use is read again when it looks
// damaged: a node may have begun or retired a segment in between.
const livePasses = 5

// Inspect reads a data directory as Load would, and beyond the first damage
// where it can. It changes nothing. An error means that the directory could not
// be read at all; what is damaged in it is in Contents.
//
// All entries behind the newest snapshot are held in memory, as Load does.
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
		c := &Contents{Path: path, InUse: inUse, dir: &Dir{path: path, fs: ro}}
		err := c.read(o.Deep)
		if inUse && pass < livePasses && (errors.Is(err, fs.ErrNotExist) || len(c.Damage) > 0) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("data directory %s: %w", path, err)
		}
		return c, nil
	}
}

// Stops is the part of Damage that Load refuses the directory for: all but
// damaged snapshots, and the log that only an older one needs. Load passes over
// snapshots as long as the log goes on from an older one; that it does not is a
// damage of its own.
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

// found adds a damage. Any other error is returned.
func (c *Contents) found(err error) error {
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
	if err := c.found(d.readIdentity()); err != nil {
		return err
	}
	c.Identity = d.identity
	for _, name := range names {
		info, ok := d.lookAt(name, deep)
		if !ok {
			continue
		}
		if err := c.found(info.Err); err != nil {
			return err
		}
		if info.Err == nil {
			c.Snapshot = &info.Meta
		}
		c.Snapshots = append(c.Snapshots, info)
	}
	numbers, old := segmentNumbers(names)
	if c.Identity.NodeID == 0 {
		if len(c.Damage) == 0 && (len(numbers) > 0 || len(c.Snapshots) > 0) {
			c.Damage = append(c.Damage, damage(IdentityFile, 0, "file is missing, so the owner of the log is unknown"))
		}
		return nil
	}
	if len(numbers) == 0 {
		if d.begun || len(c.Snapshots) > 0 {
			c.Damage = append(c.Damage, damage(segmentName(1), 0, "the log is missing, including this member's vote"))
		} else {
			c.Read = ReadAll // the first start was cut short: nothing was promised yet
		}
		return nil
	}
	for _, n := range old {
		c.Notes = append(c.Notes, fmt.Sprintf("%s is no longer part of the log and will be removed at the next start", segmentName(n)))
	}
	return c.readLog(numbers, old)
}

// readLog replays the log without cutting or cleaning anything.
func (c *Contents) readLog(numbers, old []uint64) error {
	r := &replay{d: c.dir, snapshot: c.Snapshot}
	needed := r.passOver(numbers)
	c.first = needed[0]
	damaged, passed := false, 0
	for _, n := range numbers {
		err := r.readHead(n)
		if err := c.found(err); err != nil {
			return err
		}
		if damaged = err != nil && n >= c.first; damaged {
			break // what follows can't be told from garbage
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
	c.checkEach(c.Segments[:min(passed+1, len(c.Segments))])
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
		c.Damage = append(c.Damage, r.gap(needed, old, c.Snapshots))
		c.Entries = r.entries
		return nil
	}
	if damaged {
		// The log up to the damage may end before the snapshot.
		c.Entries = slices.DeleteFunc(r.entries, func(e raft.Entry) bool { return e.Index <= r.snapshotIndex() })
		return nil
	}
	if err := r.lacks(c.Snapshots); err != nil {
		c.Damage = append(c.Damage, err)
	}
	fits, err := r.fit()
	if err := c.found(err); err != nil {
		return err
	}
	if !fits {
		c.Notes = append(c.Notes, fmt.Sprintf("the log (up to index %d) does not match the snapshot at %d and will be reset to it at the next start",
			r.last.end, c.Snapshot.Index))
		r.last.end = r.snapshotIndex()
	}
	c.Entries = r.entries
	c.HardState.Commit = max(min(c.HardState.Commit, r.last.end), r.snapshotIndex())
	return nil
}

// readSegments replays the segments up to damage or a cut. damaged is whether a
// head behind them is, and then whether anything is.
func (c *Contents) readSegments(r *replay, damaged bool) (bool, error) {
	for i := range r.heads {
		cut, err := r.segment(i)
		if err != nil {
			// Before a damaged head the log ends in a seal that says nothing new.
			if damaged && i == len(r.heads)-1 && errors.Is(err, ErrDamage) {
				return true, nil
			}
			if err := c.found(err); err != nil {
				return true, err
			}
			c.checkEach(c.Segments[len(c.Segments)-len(r.heads)+i+1:]) // more may be damaged, and it helps to know what is not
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

// measure counts the records of a segment.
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
	return c.found(err)
}

// checkEach checks all but the last of some segments, each for itself.
func (c *Contents) checkEach(segments []SegmentInfo) {
	for i := range len(segments) - 1 {
		s, next := segments[i], segments[i+1].head
		if next.number == s.head.number+1 && s.End < next.prevEnd && !s.reported {
			c.Damage = append(c.Damage, damage(s.Name, s.End, "corrupt record"))
		}
	}
}

// scan follows the good records of a segment and returns where they end.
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

// LastIndex is where the log ends.
func (c *Contents) LastIndex() raft.Index {
	if n := len(c.Entries); n > 0 {
		return c.Entries[n-1].Index
	}
	if c.Snapshot != nil {
		return c.Snapshot.Index
	}
	return 0
}

// Records calls visit for all good records, segment by segment, up to the first
// bad one of each. One segment is held in memory.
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

// OpenSnapshot opens one of the snapshots that the look found.
func (c *Contents) OpenSnapshot(meta raft.SnapshotMeta) (*SnapshotReader, error) {
	return c.dir.openSnapshot(snapshotName(meta))
}

// OpenSnapshotFile opens a snapshot's file outside of a data directory, as a
// backup is one. Its Meta has no Sum.
func OpenSnapshotFile(path string, f FS) (*SnapshotReader, error) {
	return outside(path, f).openSnapshot(filepath.Base(path))
}

// outside is a directory that is no data directory, to read from.
func outside(file string, f FS) *Dir {
	if f == nil {
		f = OSFS()
	}
	return &Dir{path: filepath.Dir(file), fs: readOnly(f)}
}

// CheckSnapshotFile reads a snapshot's file outside of a data directory to its
// end and returns what it is. ErrDamage says where it is not what was written.
func CheckSnapshotFile(path string, f FS) (raft.SnapshotMeta, error) {
	return outside(path, f).readMeta(filepath.Base(path), true)
}

// Meta is what the head of the file says, and its size.
func (r *SnapshotReader) Meta() raft.SnapshotMeta { return r.meta }
