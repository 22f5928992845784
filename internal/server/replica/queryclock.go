package replica

import "github.com/syncsh/syncsh/internal/wire"

// The log clock advances with entries, so without writes a query's now() would stand still.
// To avoid logging empty entries, a leader whose log is fully committed announces its last
// index and its clock. No later entry can have an earlier timestamp, so queries may safely
// use that time. On a member without a leader, the time stands still, as does the state.

// queryClockEveryMs is how far the query clock falls behind before it is advanced.
const queryClockEveryMs = 200

// queryClock advances the time that queries see between entries.
type queryClock struct {
	announced wire.Clock // takes effect once the applier has been given the entry at its index; zero if none
	emittedMs int64      // the last time given to the applier
}

// announcement returns the clock that the leader should announce to its followers. ok is
// false unless the log is fully committed and has no recent entry.
func (r *Replica) announcement() (c wire.Clock, ok bool) {
	c = wire.Clock{Index: r.emitted, Ms: r.logClock()}
	return c, r.IsLeader() && !r.clocks.unsure && r.emittedTerm == r.Term() && c.Ms-r.applied.Clock >= queryClockEveryMs &&
		len(r.open) == 0 && len(r.raft.Behind(r.emitted)) == 0
}

// advanceQueryClock passes a new time to the applier, in order with the entries and reads.
func (r *Replica) advanceQueryClock() {
	q := &r.queryClock
	if c, ok := r.announcement(); ok && c.Ms-q.emittedMs >= queryClockEveryMs {
		q.announced = c
	}
	if q.announced.Ms == 0 || q.announced.Index > r.emitted {
		return
	}
	r.out.Work = append(r.out.Work, Work{Kind: WorkClock, Clock: q.announced.Ms})
	*q = queryClock{emittedMs: q.announced.Ms}
}

// stepClock handles the leader's clock announcement. It also sets this member's log clock,
// so that the member continues from that time if it is elected.
func (r *Replica) stepClock(m wire.PeerMessage) {
	if m.From == r.Leader() && !r.IsLeader() {
		r.queryClock.announced, r.now = *m.Clock, 1000*m.Clock.Ms
		r.advanceQueryClock()
	}
}
