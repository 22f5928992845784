package persist

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/raft"
)

// Recovered is the state that Load found in a directory.
type Recovered struct {
	HardState raft.HardState
	// Snapshot is the newest valid snapshot, or nil.
	Snapshot *raft.SnapshotMeta
	// Entries are the entries after the snapshot, without gaps.
	Entries []raft.Entry
	// Torn describes the incomplete write truncated from the log, or is nil.
	Torn *Torn
	// Notes are informational messages for the caller to log.
	Notes []string
}

// HasData reports whether there are any entries or a snapshot.
func (r *Recovered) HasData() bool { return r.Snapshot != nil || len(r.Entries) > 0 }

// Configuration returns the member's newest configuration, whether or not it is committed.
func (r *Recovered) Configuration() raft.Configuration {
	for _, e := range slices.Backward(r.Entries) {
		if e.Kind != raft.EntryConfig {
			continue
		}
		if config, err := raft.DecodeConfiguration(e.Data); err == nil {
			return config
		}
	}
	if r.Snapshot != nil {
		return r.Snapshot.Config
	}
	return raft.Configuration{}
}

// Torn describes an incomplete write at the end of the log. It was never acknowledged, unless the
// durability setting is "async" or the disk has lost synced sectors.
type Torn struct {
	File   string // name in the data directory
	Offset int64  // start of the record
	Bytes  int64  // length up to the last non-zero byte
}

// String says where the torn record was and how many bytes were truncated.
func (t *Torn) String() string {
	return fmt.Sprintf("wal %s@%d: torn record, %d bytes truncated", t.File, t.Offset, t.Bytes)
}

// Load reads the log, finds the newest valid snapshot, truncates a torn tail and prepares
// the log for Append. Call it once, after the directory has an identity.
func (d *Dir) Load() (*Recovered, error) {
	switch {
	case d.closed:
		return nil, errClosed
	case d.loaded:
		return nil, errNotLoaded
	case d.identity.NodeID == 0:
		return nil, errNoIdentity
	}
	d.loaded = true
	rec, err := d.load()
	if err != nil {
		if d.log != nil {
			d.log.file.Close()
			d.log = nil
		}
		return nil, fmt.Errorf("data directory %s: %w", d.path, err)
	}
	rec.Notes, d.notes = d.notes, nil
	return rec, nil
}

func (d *Dir) load() (*Recovered, error) {
	names, err := d.fs.List(d.path)
	if err != nil {
		return nil, err
	}
	if err := d.removeLeftovers(names); err != nil {
		return nil, err
	}
	snapshot, bad, err := d.findSnapshots(names)
	if err != nil {
		return nil, err
	}
	numbers, old := segmentNumbers(names)
	if len(numbers) == 0 {
		if d.logCreated || snapshot != nil || len(bad) > 0 {
			return nil, damage(segmentName(1), 0, "the log is missing, including this member's vote")
		}
		return &Recovered{}, d.beginLog()
	}
	r := &replay{d: d, snapshot: snapshot}
	numbers = r.skipCoveredSegments(numbers)
	if err := r.run(numbers); err != nil {
		return nil, err
	}
	if r.base > r.snapshotIndex() {
		return nil, r.gapError(numbers, old, bad)
	}
	if err := r.checkRebuildable(bad); err != nil {
		return nil, err
	}
	rec := &Recovered{HardState: r.last.hard, Snapshot: snapshot, Torn: r.torn}
	fits, err := r.alignWithSnapshot()
	if err != nil {
		return nil, err
	}
	rec.Entries = r.entries
	if err := d.finishLoad(r, old); err != nil {
		return nil, err
	}
	if !fits {
		d.note("the log (up to index %d) did not match the snapshot at %d and was reset to it", r.last.end, snapshot.Index)
		if err := d.Append(raft.Save{Reset: snapshot}); err != nil {
			return nil, err
		}
		if err := d.Sync(); err != nil {
			return nil, err
		}
	}
	// Commit is only a hint, and may be ahead of a log that lost its unsynced tail.
	rec.HardState.Commit = max(min(rec.HardState.Commit, d.log.last.end), r.snapshotIndex())
	return rec, nil
}

// segmentNumbers splits the segment numbers in two. The first result is the last
// consecutive run, which forms the log. The second holds any earlier numbers, which
// normally remain because a Compact's removals were not synced. If the gap is due to a lost
// segment instead, the log will not extend back to the snapshot.
func segmentNumbers(names []string) (numbers, old []uint64) {
	for _, name := range names {
		if n, ok := parseNumber(name, segmentSuffix); ok {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	for i := len(numbers) - 1; i > 0; i-- {
		if numbers[i-1]+1 != numbers[i] {
			return numbers[i:], numbers[:i]
		}
	}
	return numbers, nil
}

func (d *Dir) beginLog() error {
	l := &log{id: d.identity.NodeID}
	first := segmentHead{number: 1, size: min(d.opt.SegmentBytes, firstSegmentBytes), flags: flagSynced}
	if err := d.beginSegment(l, first, mark{}); err != nil {
		return err
	}
	d.log = l
	return d.writeIdentity(d.identity, true)
}

// replay holds the state of a pass over the log.
type replay struct {
	d        *Dir
	snapshot *raft.SnapshotMeta

	skipped  []segment // segments skipped by skipCoveredSegments
	heads    []segmentHead
	sums     []uint32
	sealed   bool         // a seal was reached, so a later segment was started
	ends     []raft.Index // last index after each segment
	base     raft.Index   // the index before the first entry
	baseTerm raft.Term    // term at base, or 0 if unknown
	reset    bool         // base was set by a reset item
	last     mark
	entries  []raft.Entry
	buf      []byte

	offset int64  // offset after the last record read
	prev   uint32 // header checksum of the last record
	synced int64  // synced offset stored in the last record
	torn   *Torn

	// verifyEnd makes walk search for records after a blank header, which requires reading the whole segment.
	verifyEnd bool
	// tailing makes walk treat any invalid record in the newest segment as a write in progress.
	tailing bool
}

func (r *replay) snapshotIndex() raft.Index {
	if r.snapshot == nil {
		return 0
	}
	return r.snapshot.Index
}

// skipCoveredSegments returns the numbers of the segments to read. It skips segments that the snapshot
// covers. They are needed only to fall back to an older snapshot, so corruption in them is
// not fatal. The segment with the snapshot's last entry is still read, so that the entry
// can be checked.
func (r *replay) skipCoveredSegments(numbers []uint64) []uint64 {
	for i := len(numbers) - 1; i > 0; i-- {
		if s, err := r.d.readSegmentStart(numbers[i]); err == nil && s.synced && s.from < r.snapshotIndex() {
			for _, n := range numbers[:i] {
				r.skipped = append(r.skipped, segment{number: n, end: s.from})
			}
			return numbers[i:]
		}
	}
	return numbers
}

func (r *replay) run(numbers []uint64) error {
	for _, n := range numbers {
		if err := r.readHead(n); err != nil {
			return fmt.Errorf("wal %w", err)
		}
	}
	for i := range r.heads {
		cut, err := r.replaySegment(i)
		if err != nil {
			return fmt.Errorf("wal %w", err)
		}
		r.ends = append(r.ends, r.last.end)
		if cut {
			return r.dropAfter(i)
		}
	}
	return nil
}

// readHead reads a segment's header and checks the file size.
func (r *replay) readHead(number uint64) error {
	name := segmentName(number)
	f, err := r.d.fs.Open(r.d.file(name))
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	b := make([]byte, min(size, segmentHeadBytes))
	if err := readFull(f, b, 0); err != nil {
		return err
	}
	h, sum, err := parseSegmentHead(b, r.d.identity.NodeID, number)
	if err != nil {
		return err
	}
	if h.size != size {
		return damage(name, size, "file is %d bytes, expected %d", size, h.size)
	}
	r.heads, r.sums = append(r.heads, h), append(r.sums, sum)
	return nil
}

// isFullySynced reports whether a later segment shows that all of segment i was synced.
func (r *replay) isFullySynced(i int) bool {
	for _, h := range r.heads[i+1:] {
		if h.flags&flagSynced != 0 {
			return true
		}
	}
	return false
}

// replaySegment replays segment i. It reports whether the log must be truncated in this segment,
// because more bytes or segments follow the last valid record.
func (r *replay) replaySegment(i int) (cut bool, err error) {
	name := segmentName(r.heads[i].number)
	f, err := r.d.fs.Open(r.d.file(name))
	if err != nil {
		return false, err
	}
	defer f.Close()
	size := r.heads[i].size
	r.buf = slices.Grow(r.buf[:0], int(size))[:size]
	if err := readFull(f, r.buf, 0); err != nil {
		return false, err
	}
	r.offset = segmentHeadBytes
	r.prev = r.sums[i]
	r.synced = segmentHeadBytes
	for {
		if i+1 < len(r.heads) && r.offset == r.heads[i+1].prevEnd && r.prev == r.heads[i+1].prevSum {
			return false, nil
		}
		at := place{node: r.heads[i].node, segment: r.heads[i].number, offset: r.offset}
		h, headSum, ok := parseRecordHead(r.buf, at)
		if !ok {
			return r.classifyInvalidRecord(i, r.offset+recordAlign)
		}
		start := r.offset + recordHeadBytes
		payload := r.buf[start : start+int64(h.length)]
		next := r.offset + recordBytes(len(payload))
		if crc32.Checksum(r.buf[start:next], castagnoli) != h.sum {
			return r.classifyInvalidRecord(i, next)
		}
		if h.prev != r.prev {
			return false, damage(name, r.offset, "record does not contain the previous record's checksum")
		}
		// Copy the payload: the entries alias it, and the buffer is reused.
		if err := r.applyRecord(i, bytes.Clone(payload)); err != nil {
			return false, damage(name, r.offset, "%v", err)
		}
		r.offset = next
		r.prev = headSum
		r.synced = h.synced
	}
}

// classifyInvalidRecord classifies the invalid record at r.offset in segment i as the end of the log, a
// torn write or corruption. The from argument is the first offset to search for records.
func (r *replay) classifyInvalidRecord(i int, from int64) (cut bool, err error) {
	name := segmentName(r.heads[i].number)
	if r.offset == segmentHeadBytes {
		// The first record cannot be torn, because it is synced before the segment is
		// renamed into place. If the log starts with this segment, the record holds the
		// only copy of the vote.
		return false, damage(name, r.offset, "corrupt record: the first record of a segment cannot be a torn write")
	}
	if r.isFullySynced(i) || r.maxSyncedFrom(i, from) > r.offset {
		return false, damage(name, r.offset, "corrupt record: it had been synced, and valid data follows")
	} else if !r.isIncompleteWrite(i) {
		return false, damage(name, r.offset, "corrupt record: fully written, but its checksum does not match")
	}
	if i+1 < len(r.heads) || !allZero(r.buf[r.offset:]) {
		r.torn = &Torn{File: name, Offset: r.offset, Bytes: int64(len(bytes.TrimRight(r.buf[r.offset:], "\x00")))}
		return true, nil
	}
	return false, nil
}

// isIncompleteWrite reports whether the invalid record at r.offset of segment i is an incomplete
// write: one of its sectors, or its last byte, is still zero. Otherwise the record was
// fully written and is corrupt.
func (r *replay) isIncompleteWrite(i int) bool {
	at := place{node: r.heads[i].node, segment: r.heads[i].number, offset: r.offset}
	if r.offset+recordHeadBytes > int64(len(r.buf)) {
		return true // no room for a record
	}
	if h, _, ok := parseRecordHead(r.buf, at); ok {
		rec := r.buf[r.offset:][:recordBytes(int(h.length))]
		return rec[len(rec)-1] == 0 || zeroSectors(rec, r.offset) > h.zeros
	}
	head := r.buf[r.offset:][:recordHeadBytes]
	if head[recordHeadBytes-1] == 0 || allZero(head[:recordHeadBytes-1]) {
		return true
	}
	// The header may span two sectors, of which only the second was written.
	border := sectorBytes - r.offset%sectorBytes
	return border < recordHeadBytes && allZero(head[:border])
}

// maxSyncedFrom searches segment i for record headers, starting at the given offset. It
// returns the highest synced offset stored in any of them.
func (r *replay) maxSyncedFrom(i int, from int64) (synced int64) {
	at := place{node: r.heads[i].node, segment: r.heads[i].number}
	end := int64(len(r.buf))
	for end >= sectorBytes && allZero(r.buf[end-sectorBytes:end]) { // skip the unused tail; no header is all zeros
		end -= sectorBytes
	}
	for at.offset = from; at.offset < end; at.offset += recordAlign {
		if h, _, ok := parseRecordHead(r.buf, at); ok {
			synced = max(synced, h.synced)
		}
	}
	return synced
}

func allZero(b []byte) bool {
	return len(b) == 0 || (b[0] == 0 && bytes.Equal(b[1:], b[:len(b)-1])) // each byte equals its predecessor
}

// dropAfter removes the segments after segment i, in which the log was truncated. It
// removes the newest first and syncs each removal, so that a crash cannot leave a gap.
func (r *replay) dropAfter(i int) error {
	for j := len(r.heads) - 1; j > i; j-- {
		name := segmentName(r.heads[j].number)
		if err := r.d.fs.Remove(r.d.file(name)); err != nil {
			return err
		}
		if err := r.d.fs.SyncDir(r.d.path); err != nil {
			return err
		}
		r.d.note("removed %s, which followed the torn record at %s@%d", name, r.torn.File, r.torn.Offset)
	}
	r.heads, r.sums = r.heads[:i+1], r.sums[:i+1]
	return nil
}

func (r *replay) applyRecord(i int, payload []byte) error {
	d := codec.NewReader(payload)
	for first := r.offset == segmentHeadBytes; d.Left() > 0; first = false {
		it, err := readItem(&d)
		if err != nil {
			return err
		}
		if first != (it.kind == itemHead) {
			return fmt.Errorf("unexpected item of kind %d", it.kind)
		}
		if err := r.applyItem(i, &it); err != nil {
			return err
		}
	}
	return nil
}

func (r *replay) applyItem(i int, it *item) error {
	switch it.kind {
	case itemHardState:
		r.last.hard = it.hard
	case itemEntry:
		return r.applyEntry(it.entry)
	case itemTruncate:
		return r.truncate(raft.Index(it.n))
	case itemReset:
		r.base = raft.Index(it.n)
		r.baseTerm = 0
		r.entries = nil
		r.reset = true
		r.last.end, r.last.term = r.base, 0
		// The reset invalidates all earlier segments.
		clear(r.ends)
	case itemHead:
		if i == 0 {
			r.base, r.baseTerm = raft.Index(it.n), it.term
			r.last.end, r.last.term = r.base, r.baseTerm
		} else if r.last.end != raft.Index(it.n) {
			return fmt.Errorf("log ends at index %d, but this segment starts after %d", r.last.end, it.n)
		}
	default: // itemSeal, which is reached only if the next segment is missing
		r.sealed = true
		return fmt.Errorf("the next segment, %s, is missing", segmentName(it.n))
	}
	return nil
}

func (r *replay) applyEntry(e raft.Entry) error {
	if e.First() != r.last.end+1 || e.Term < r.last.term {
		return fmt.Errorf("entry %d-%d of term %d cannot follow index %d of term %d", e.First(), e.Index, e.Term, r.last.end, r.last.term)
	}
	r.entries = append(r.entries, e)
	r.last.end, r.last.term = e.Index, e.Term
	return nil
}

func (r *replay) truncate(to raft.Index) error {
	if to >= r.last.end {
		return nil
	}
	if to < r.base {
		if r.reset {
			return fmt.Errorf("truncation to index %d, but the log starts after %d", to, r.base)
		}
		// The truncation reaches back into compacted segments, so a snapshot must have
		// covered r.base. Restart the log at the truncation point: all later entries are
		// present.
		r.base = to
		r.baseTerm = 0
		r.entries = nil
	}
	n := len(r.entries)
	for n > 0 && r.entries[n-1].Index > to {
		n--
	}
	r.entries = r.entries[:n]
	r.last.end, r.last.term = r.base, 0
	if n > 0 {
		r.last.end, r.last.term = r.entries[n-1].Index, r.entries[n-1].Term
	}
	if r.last.end != to {
		return fmt.Errorf("truncation to index %d, in the middle of the entry after %d", to, r.last.end)
	}
	return nil
}

// gapError returns the error for missing entries between the snapshot and the start of the log. The
// error also wraps the errors of the given snapshots.
func (r *replay) gapError(numbers, old []uint64, found []SnapshotInfo) error {
	have := "there is no snapshot"
	if r.snapshot != nil {
		have = fmt.Sprintf("the newest valid snapshot is at %d", r.snapshot.Index)
	}
	if len(old) > 0 {
		have += fmt.Sprintf("; segments between %s and %s are missing", segmentName(old[len(old)-1]), segmentName(numbers[0]))
	}
	err := damage(segmentName(numbers[0]), 0, "the log starts after index %d, but %s", r.base, have)
	all := []error{fmt.Errorf("wal %w", err)}
	for _, s := range found {
		all = append(all, s.Err)
	}
	return errors.Join(all...)
}

// checkRebuildable returns an error if a corrupt snapshot cannot be rebuilt from the log. The
// directory then has no other copy of data that may have been acknowledged. This can happen
// after a crash between installing a snapshot and resetting the log. It can also happen
// harmlessly, when a leader takes a snapshot of entries that it has not yet saved, but the
// two cases are indistinguishable.
func (r *replay) checkRebuildable(found []SnapshotInfo) error {
	for _, s := range found {
		at := s.Meta
		if at.Index <= r.snapshotIndex() {
			continue
		}
		led := slices.ContainsFunc(r.entries, func(e raft.Entry) bool { return e.Index == at.Index && e.Term == at.Term })
		if !led {
			return errors.Join(s.Err, damage(s.Name, 0, "this snapshot cannot be rebuilt from the log (up to index %d), so its data is lost", r.last.end))
		}
	}
	return nil
}

// alignWithSnapshot drops the entries that the snapshot covers. If the log does not match the snapshot
// (scenario 46), it drops all entries and returns false. That happens after a crash between
// installing a leader's snapshot and resetting the log.
func (r *replay) alignWithSnapshot() (bool, error) {
	index := r.snapshotIndex()
	if r.base == index {
		if r.snapshot != nil && r.baseTerm != 0 && r.baseTerm != r.snapshot.Term {
			r.entries = nil
			return false, nil
		}
		return true, nil
	}
	for i := range r.entries {
		e := &r.entries[i]
		if e.Index < index {
			continue
		}
		if e.Term != r.snapshot.Term {
			break
		}
		if e.Index > index {
			return false, damage(snapshotName(*r.snapshot), 0, "snapshot index %d is in the middle of entry %d-%d", index, e.First(), e.Index)
		}
		r.entries = slices.Clone(r.entries[i+1:])
		return true, nil
	}
	r.entries = nil
	return false, nil
}

// finishLoad cleans up the end of the log and prepares it for Append.
func (d *Dir) finishLoad(r *replay, old []uint64) error {
	n := len(r.heads) - 1
	l := &log{
		id: d.identity.NodeID, size: r.heads[n].size, offset: r.offset, prev: r.prev, synced: r.synced,
		earlierUnsynced: n > 0, unsynced: true, written: r.last, last: r.last, segments: r.skipped, covered: r.snapshotIndex(),
	}
	for i, h := range r.heads {
		l.segments = append(l.segments, segment{number: h.number, end: r.ends[i]})
	}
	f, err := d.fs.Open(d.file(segmentName(r.heads[n].number)))
	if err != nil {
		return err
	}
	l.file, d.log = f, l
	d.tail = logEnd{l.written.end, l.offset}
	if r.torn != nil {
		if err := wipe(f, r.offset, l.size); err != nil {
			return err
		}
	}
	// The data just read may exist only in the page cache: the previous process may have
	// exited before syncing, or its sync failed and the kernel marked the pages clean.
	// Rewrite it so that the next sync stores it.
	from := min(r.synced, r.offset)
	if _, err := f.WriteAt(r.buf[from:r.offset], from); err != nil {
		return err
	}
	// Sync now if the caller will treat everything loaded as durable, or if a reset allows
	// earlier segments to be deleted.
	if d.opt.Sync || r.reset {
		if err := d.syncEarlierSegments(r); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
		l.synced = l.offset
		l.earlierUnsynced = false
		l.unsynced = false
	}
	// Sync the directory too, since Compact relies on the snapshot found here being
	// durable.
	if err := d.fs.SyncDir(d.path); err != nil {
		return err
	}
	for _, number := range old {
		if err := d.retire(segmentName(number), d.remove); err != nil {
			return err
		}
		d.note("removed %s, which is no longer part of the log", segmentName(number))
	}
	if !d.logCreated {
		return d.writeIdentity(d.identity, true)
	}
	return nil
}

// wipe zeroes the remains of a torn write, so that they cannot be mistaken for records
// after the log has grown again. It first clears and syncs the writtenMark in the record
// header, so that an interrupted wipe does not look like corruption.
func wipe(f File, from, to int64) error {
	if mark := from + recordHeadBytes - 1; mark < to {
		if _, err := f.WriteAt([]byte{0}, mark); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
	}
	if err := zero(f, from, to); err != nil {
		return err
	}
	return f.Sync()
}

// syncEarlierSegments rewrites and syncs the earlier segments that are not known to be durable.
// These exist only if the previous process ran without Options.Sync.
func (d *Dir) syncEarlierSegments(r *replay) error {
	for i := len(r.heads) - 2; i >= 0 && !r.isFullySynced(i); i-- {
		f, err := d.fs.Open(d.file(segmentName(r.heads[i].number)))
		if err != nil {
			return err
		}
		_, err = io.CopyBuffer(io.NewOffsetWriter(f, 0), io.NewSectionReader(f, 0, r.heads[i].size), make([]byte, zeroBytes))
		if err == nil {
			err = f.Sync()
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}
