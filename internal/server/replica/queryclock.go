package replica

import "github.com/syncsh/syncsh/internal/wire"

// Entries carry the log clock, so on a cluster without writes a query's now() would stand
// still. Instead of logging the time, a leader whose log is fully committed announces it: "the
// log ends at this index, and the clock shows this". No entry after that index can have an
// earlier stamp, so a query sees what it would see had an empty entry been committed. A member
// that hears from no leader keeps its old time along with its old state.

// queryClockEveryMs is how far the query clock falls behind before it is advanced.
const queryClockEveryMs = 200

// queryClock is the part of a replica that advances the time of queries between entries.
type queryClock struct {
	announced wire.Clock // waits until the applier has been given its index; zero if none does
	emittedMs int64      // the last time given to the applier
}

// announcement returns the leader's clock, unless recent entries carry it anyway.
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

// stepClock takes the leader's announcement. As after an entry, this member would continue
// from that time if it were elected.
func (r *Replica) stepClock(m wire.PeerMessage) {
	if m.From == r.Leader() && !r.IsLeader() {
		r.queryClock.announced, r.now = *m.Clock, 1000*m.Clock.Ms
		r.advanceQueryClock()
	}
}
