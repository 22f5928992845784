package persist

import (
	"errors"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/raft"
)

// log is the write side of the write-ahead log.
type log struct {
	segments        []segment // consecutive, oldest first; the last is the active segment
	file            File      // the active segment
	size            int64     // size of the active segment
	offset          int64     // offset of the next record
	prev            uint32    // header checksum of the last record, or of the segment if it has no records
	synced          int64     // the active segment is durable up to this offset
	earlierUnsynced bool      // an earlier segment was not synced
	unsynced        bool      // the active segment has been written to since it was last synced
	filled          bool      // a segment has filled up since the last Roll

	written mark // hard state and end of the log, counting only written records
	last    mark // hard state and end of the log, counting buffered records too

	buf     []byte    // records that are appended but not yet written, with room for their headers
	pending []pending // the records in buf
	// resetSegment is the number of the segment that holds a pending log reset, or 0. A reset
	// (raft.Save.Reset) is pending until it is known to be durable.
	resetSegment uint64
	covered      raft.Index // the newest snapshot covers the log up to this index
	dead         error
	id           raft.ID
}

type segment struct {
	number uint64
	// end is the last index of the log after this segment's records, or 0 if a later
	// segment resets the log. The segment must be kept while entries up to end may be
	// needed.
	end raft.Index
}

// mark summarises the state of the log. Each segment stores a copy in its first record.
type mark struct {
	hard raft.HardState
	end  raft.Index
	term raft.Term // term of the last entry, or 0 if unknown
}

// pending describes a record that is buffered in log.buf but not yet written.
type pending struct {
	start, end int // payload range in buf; the header precedes it
	after      mark
	reset      bool // contains a reset
}

func (d *Dir) usableLog() (*log, error) {
	switch {
	case d.closed:
		return nil, errClosed
	case d.log == nil:
		return nil, errNotLoaded
	case d.log.dead != nil:
		return nil, d.log.dead
	}
	return d.log, nil
}

// markDead marks the log as dead. After a failed write or sync the contents of the disk are
// unknown, and a second fsync may report success for data that was lost.
func (l *log) markDead(err error) error {
	if l.dead == nil {
		l.dead = fmt.Errorf("%w: %w", ErrDead, err)
	}
	return l.dead
}

// Append buffers a Save; call Sync to make it durable. Append does not retain s. On error,
// no part of s is appended.
func (d *Dir) Append(s raft.Save) error {
	l, err := d.usableLog()
	if err != nil {
		return err
	}
	if s.Empty() {
		return nil
	}
	after, err := l.stateAfter(s)
	if err != nil {
		return err
	}
	bytes := recordHeadBytes + 3*itemHeadMax
	for i := range s.Entries {
		bytes += len(s.Entries[i].Data) + itemHeadMax
	}
	if bytes > saveBytesMax {
		return fmt.Errorf("save is %d bytes, limit is %d: %w", bytes, saveBytesMax, errTooLarge)
	}
	l.openRecord()
	l.buf = slices.Grow(l.buf, bytes)
	if s.HardState != nil {
		l.buf = appendHardState(l.buf, *s.HardState)
	}
	if s.Reset != nil {
		l.buf = appendItem(l.buf, itemReset, uint64(s.Reset.Index))
	}
	if s.Truncate {
		l.buf = appendItem(l.buf, itemTruncate, uint64(s.TruncateTo))
	}
	for i := range s.Entries {
		l.buf = appendEntry(l.buf, &s.Entries[i])
	}
	p := &l.pending[len(l.pending)-1]
	p.end = len(l.buf)
	p.after = after
	p.reset = p.reset || s.Reset != nil
	l.last = after
	return nil
}

// stateAfter checks that s is contiguous with the log and returns the state after it.
func (l *log) stateAfter(s raft.Save) (mark, error) {
	m := l.last
	if s.HardState != nil {
		m.hard = *s.HardState
	}
	if s.Reset != nil {
		m.end, m.term = s.Reset.Index, s.Reset.Term
	}
	if s.Truncate && s.TruncateTo < m.end {
		m.end, m.term = s.TruncateTo, 0
	}
	for i := range s.Entries {
		e := &s.Entries[i]
		if e.Span == 0 || raft.Index(e.Span) > e.Index || e.First() != m.end+1 || e.Term < m.term {
			return m, fmt.Errorf("entry %d (term %d, span %d) cannot follow index %d (term %d): %w",
				e.Index, e.Term, e.Span, m.end, m.term, errBadSave)
		}
		m.end, m.term = e.Index, e.Term
	}
	return m, nil
}

// openRecord starts a new pending record unless the last one has room for another Save.
func (l *log) openRecord() {
	if n := len(l.pending); n > 0 {
		if p := &l.pending[n-1]; p.end-p.start < recordBytesTarget {
			return
		}
		l.buf = endRecord(l.buf) // pad so that the next record is aligned
	}
	l.buf = append(l.buf, make([]byte, recordHeadBytes)...)
	l.pending = append(l.pending, pending{start: len(l.buf), end: len(l.buf)})
}

// Flush writes the appended Saves to the OS, so that they survive a process crash but not
// necessarily a host crash. After ErrNoSpace, a prefix may have been written and the rest
// remains buffered; see Reserve.
func (d *Dir) Flush() error {
	l, err := d.usableLog()
	if err != nil {
		return err
	}
	if err = d.flush(l); err != nil && !errors.Is(err, ErrNoSpace) {
		err = l.markDead(err)
	}
	return err
}

// Sync writes the appended Saves and, if Options.Sync is set, makes them durable. If it
// returns ErrNoSpace, it may have stored only some of them, in order; see Reserve.
func (d *Dir) Sync() error {
	l, err := d.usableLog()
	if err != nil {
		return err
	}
	flushed := d.flush(l)
	if flushed != nil && !errors.Is(flushed, ErrNoSpace) {
		return l.markDead(flushed)
	}
	if !d.opt.Sync || !l.unsynced {
		return flushed
	}
	if err := l.file.Sync(); err != nil {
		return l.markDead(d.segmentError(l, err))
	}
	l.synced, l.unsynced = l.offset, false
	return flushed
}

func (d *Dir) segmentError(l *log, err error) error {
	return fmt.Errorf("wal %s@%d: %w", segmentName(l.segments[len(l.segments)-1].number), l.offset, err)
}

// sealBytes is the space reserved at the end of a segment for its seal record.
var sealBytes = recordBytes(len(appendItem(nil, itemSeal, 1<<64-1)))

// flush writes the pending records with one write for each segment.
func (d *Dir) flush(l *log) error {
	if len(l.pending) == 0 {
		return nil
	}
	l.buf = endRecord(l.buf)
	from := 0 // first pending record not yet written
	at := l.offset
	for i := range l.pending {
		p := &l.pending[i]
		bytes := recordBytes(p.end - p.start)
		if at+bytes+sealBytes > l.size {
			if err := d.write(l, l.pending[from:i], at); err != nil {
				return err
			}
			if err := d.rotate(l, bytes, l.size*segmentGrowth); err != nil {
				if errors.Is(err, ErrNoSpace) {
					l.keepPending(i)
				}
				return err
			}
			from, at = i, l.offset
			l.filled = true
		}
		l.fillRecordHead(p, at)
		at += bytes
		if p.reset {
			l.resetSegment = l.segments[len(l.segments)-1].number
		}
		l.written = p.after
		l.segments[len(l.segments)-1].end = l.written.end
	}
	if err := d.write(l, l.pending[from:], at); err != nil {
		return err
	}
	if l.resetSegment != 0 {
		if err := d.syncReset(l); err != nil {
			return err
		}
	}
	d.mu.Lock()
	d.tail = logEnd{l.written.end, l.offset}
	d.mu.Unlock()
	l.pending = l.pending[:0]
	l.buf = l.buf[:0]
	if cap(l.buf) > keepBufferBytes {
		l.buf = nil
	}
	if at > l.size/2 {
		d.prepareSpareIfNeeded(l.size, false)
	}
	return nil
}

// syncReset makes a log reset durable, regardless of Options.Sync, before it releases the
// segments that the reset invalidates. Otherwise a crash could lose both the reset and the
// segments, leaving a gap after the snapshot.
func (d *Dir) syncReset(l *log) error {
	if err := l.file.Sync(); err != nil {
		return d.segmentError(l, err)
	}
	l.synced, l.unsynced = l.offset, false
	for i := range l.segments {
		if l.segments[i].number < l.resetSegment {
			l.segments[i].end = 0
		}
	}
	l.resetSegment = 0
	return nil
}

// fillRecordHead fills in the header of a record that will be written at the given offset.
func (l *log) fillRecordHead(p *pending, at int64) {
	n := p.end - p.start
	rec := l.buf[p.start-recordHeadBytes:][:recordBytes(n)]
	l.prev = putRecord(rec, n, l.prev, l.synced, l.place(at))
}

func (l *log) place(offset int64) place {
	s := &l.segments[len(l.segments)-1]
	return place{node: l.id, segment: s.number, offset: offset}
}

// write writes consecutive records to the active segment. The end argument is the offset
// after the last record.
func (d *Dir) write(l *log, records []pending, end int64) error {
	if len(records) == 0 {
		return nil
	}
	start := records[0].start - recordHeadBytes
	l.unsynced = true
	if _, err := l.file.WriteAt(l.buf[start:start+int(end-l.offset)], l.offset); err != nil {
		return d.segmentError(l, err)
	}
	l.offset = end
	return nil
}

// Roll ends the active segment early, so that Compact can retire the segment even if little is written.
// It does nothing while the disk is full, or if a segment has filled up since the last call. So if Roll
// is called periodically, no segment stays active for more than two periods, and a busy log keeps its
// large segments.
func (d *Dir) Roll() error {
	l, err := d.usableLog()
	if err != nil {
		return err
	}
	filled := l.filled
	l.filled = false
	if filled || len(l.pending) > 0 || d.Space() != nil {
		return nil
	}
	// The new segment is small, because writes wait while it is filled with zeros.
	switch err := d.rotate(l, 0, firstSegmentBytes); {
	case errors.Is(err, ErrNoSpace):
		d.setFull(nil) // the log continues in the active segment, and Reserve will check how much room is left there
		return nil
	case err != nil:
		return l.markDead(err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.tail.offset = l.offset
	return nil
}

// rotate starts a new segment of about the given size, with room for a record of the given bytes.
func (d *Dir) rotate(l *log, bytes, size int64) error {
	old := l.file
	if l.unsynced && (d.opt.Sync || l.resetSegment != 0) {
		if err := old.Sync(); err != nil {
			return d.segmentError(l, err)
		}
		l.synced, l.unsynced = l.offset, false
	}
	l.earlierUnsynced = l.earlierUnsynced || l.unsynced
	cur := l.segments[len(l.segments)-1]
	end, prev := l.offset, l.prev
	next := segmentHead{number: cur.number + 1, prevEnd: end, prevSum: prev}
	if !l.earlierUnsynced {
		next.flags = flagSynced
	}
	next.size = min(d.opt.SegmentBytes, max(firstSegmentBytes, size))
	next.size = max(next.size, roundUp(segmentOverhead+bytes+sealBytes))
	oldPlace := l.place(end)
	oldSynced := l.synced
	sync := d.opt.Sync
	if err := d.beginSegment(l, next, l.written); err != nil {
		if errors.Is(err, ErrNoSpace) {
			return err
		}
		return errors.Join(err, old.Close())
	}
	// Seal the old segment only once the new one is durable. The seal lets Load detect a
	// missing last segment.
	err := writeSeal(old, next.number, oldPlace, prev, oldSynced)
	if err == nil && sync {
		err = old.Sync()
	}
	cerr := old.Close()
	if err == nil {
		err = cerr
	}
	if err != nil {
		return fmt.Errorf("wal %s@%d: %w", segmentName(cur.number), end, err)
	}
	return nil
}

func writeSeal(f File, next uint64, at place, prev uint32, synced int64) error {
	b, _ := newRecord(appendItem(nil, itemSeal, next), prev, synced, at)
	_, err := f.WriteAt(b, at.offset)
	return err
}

// Compact retires the segments that hold no valid entries after index upTo. A durable
// snapshot must cover that index. Unless the disk is full, Compact keeps the entries after
// the second newest snapshot, in case the newest turns out to be corrupt.
func (d *Dir) Compact(upTo raft.Index) error {
	l, err := d.usableLog()
	if err != nil {
		return err
	}
	if newest := d.newestSnapshot().Index; newest < upTo {
		return fmt.Errorf("cannot compact to %d: the newest snapshot is at %d: %w", upTo, newest, errNoSnapshot)
	}
	l.covered = upTo
	if d.Space() == nil {
		upTo = min(upTo, d.olderSnapshot())
	}
	if err := d.retireSegments(l, upTo); err != nil {
		return l.markDead(err)
	}
	return nil
}

// countRetirable returns how many of the oldest segments hold no valid entries after index upTo.
//
// If a segment ends before an earlier segment does, it has truncated the earlier segment's later
// entries. Both segments can be retired only once the truncation is durable: after a crash between the
// two removals, Load needs the truncation in order to reach back to the snapshot.
func (l *log) countRetirable(upTo raft.Index) (count int) {
	for i, s := range l.segments[:len(l.segments)-1] {
		switch {
		case s.end <= upTo:
			count = i + 1
		case l.earlierUnsynced:
			return count
		}
	}
	return count
}

// retireSegments retires the segments that hold no valid entries after index upTo. Their files are
// not reused, because torn writes can be detected only if zeros follow the end of the log.
func (d *Dir) retireSegments(l *log, upTo raft.Index) error {
	defer d.sweepInBackground() // start the sweep last, or the directory's sync could wait for a deletion
	before := len(l.segments)
	for range l.countRetirable(upTo) {
		err := d.retire(segmentName(l.segments[0].number), d.removeLater)
		if inUse(err) {
			break // retry at the next compaction; removing later segments would leave a gap
		}
		if err != nil {
			return err
		}
		l.segments = slices.Delete(l.segments, 0, 1)
	}
	if len(l.segments) == before {
		return nil
	}
	return d.fs.SyncDir(d.path)
}
