package persist

import (
	"errors"
	"slices"

	"github.com/syncsh/syncsh/raft"
)

// A Tail reads the log of a running node as it grows. Unlike Past.Entries, it reads no record twice.
type Tail struct {
	past    *Past
	after   raft.Index
	replay  *replay // nil until a segment has been opened
	segment int     // the position in replay.heads of the segment being read
}

// Tail returns a Tail that starts after the given index.
func (p *Past) Tail(after raft.Index) *Tail { return &Tail{past: p, after: after} }

// errReached ends a walk at the requested index.
var errReached = errors.New("reached")

// Read visits the next entries, up to the given index or the end of the log. The indexes have gaps
// as in Past.Entries. The newest entries are visited even if they aren't known to be committed, so
// the caller must check by other means that the node will not replace them.
func (t *Tail) Read(to raft.Index, visit func(raft.Entry) error) error {
	give := func(upTo raft.Index) error {
		return t.replay.deliver(t.after, min(upTo, to), func(e raft.Entry, _ bool) error { return visit(e) })
	}
	committed := func() error {
		if err := give(t.replay.last.hard.Commit); err != nil {
			return err
		}
		if min(t.replay.last.hard.Commit, t.replay.last.end) >= to {
			return errReached // reading further would only use memory
		}
		return nil
	}
	if t.replay == nil {
		if len(t.past.segments) == 0 {
			return nil
		}
		if err := t.open(t.firstSegment()); err != nil {
			return err
		}
	}
	for {
		r := t.replay
		number := r.heads[t.segment].number
		// The next segment's header records where this one ends. That header may be missing or unfinished.
		hasNext := t.segment+1 < len(r.heads) || r.readHead(number+1) == nil
		if err := r.resume(t.segment, committed); errors.Is(err, errReached) {
			return nil
		} else if err != nil {
			return err
		}
		if hasNext {
			t.segment++
			r.offset, r.prev = segmentHeadBytes, r.sums[t.segment]
			continue
		}
		later := slices.IndexFunc(t.past.segments, func(s segmentStart) bool { return s.number > number })
		if later < 0 {
			return give(to)
		}
		if err := t.open(t.past.segments[later].number); err != nil { // after a gap
			return err
		}
	}
}

// firstSegment returns the number of the last segment that begins at or before the Tail's starting index.
func (t *Tail) firstSegment() uint64 {
	first := t.past.segments[0]
	for _, s := range t.past.segments {
		if s.from <= t.after {
			first = s
		}
	}
	return first.number
}

// open starts over at a segment, and drops any uncommitted entries.
func (t *Tail) open(number uint64) error {
	r := &replay{d: t.past.dir, tailing: true}
	if err := r.readHead(number); err != nil {
		return err
	}
	r.offset, r.prev = segmentHeadBytes, r.sums[0]
	t.replay, t.segment = r, 0
	return nil
}
