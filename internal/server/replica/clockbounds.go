package replica

import (
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// A report with an old time may come from a clock that is behind, or may have been long in transit. Its
// arrival thus proves only that the member's clock has reached that time. To prove that a clock is
// behind, the leader must know that the report was made after some moment. The log provides that
// knowledge: a member can't report an entry as applied before the leader has committed it. No estimate
// of the delay is involved, so the bounds hold however late a report is.

// syncedMs is how far apart two clocks may be and still both count as right.
const syncedMs = 500

// An interval holds the possible values of a clock, in ms.
type interval struct{ low, high int64 }

func exactly(ms int64) interval { return interval{low: ms, high: ms} }

// A mark records that no member had yet applied an index at a given time on the leader's monotonic clock.
type mark struct {
	index raft.Index
	mono  int64
}

// clockBounds is what the leader knows of a member's wall clock in the current term.
type clockBounds struct {
	offset interval // the wall clock minus the leader's monotonic clock
	passed mark     // the last mark that the member has reached; if zero, the start of this process
	next   mark     // the next mark, which the member has yet to reach
}

// boundClock updates the bounds on a member's clock with its report.
func (r *Replica) boundClock(o *observation, report *wire.Report) {
	b, mono := &o.clock, int64(r.mono)
	if !o.reported {
		b.next = r.clocks.elected
	}
	madeAfter := int64(0) // reports may overtake each other, so each needs its own proof
	if report.Applied >= b.next.index {
		b.passed = b.next
	}
	if report.Applied >= b.passed.index {
		madeAfter = b.passed.mono
	}
	if b.next == b.passed || b.next.index > r.Commit() {
		b.next = mark{index: max(r.Commit()+1, r.clocks.elected.index), mono: mono}
	}

	bounds := interval{low: report.ClockMs - mono, high: report.ClockMs - madeAfter}
	// An idle log gives no new marks, so keep an earlier bound unless the clock has overtaken it.
	if o.reported && b.offset.high >= bounds.low {
		bounds.high = min(bounds.high, b.offset.high)
	}
	b.offset = bounds
}

// at returns the possible values of the member's wall clock at a time on the leader's monotonic clock.
func (b *clockBounds) at(mono int64) interval {
	return interval{low: b.offset.low + mono, high: b.offset.high + mono}
}

// estimate returns the offset that the leader assumes for the member's clock, given the leader's view
// of all clocks.
//
// A new leader that is unsure of the time can't wait for a delay to end, nor may it grant leases with a
// log clock that lags by that delay. So if the delay can explain why a report is behind the leader's
// own clock, the member counts as agreeing. ok is false if the leader can't judge the report yet,
// because the member has applied nothing of this term.
func (b *clockBounds) estimate(leader *clocks) (offset interval, ok bool) {
	explained := b.offset.low < leader.own && leader.own <= b.offset.high+syncedMs
	switch {
	case clocksAgree(leader.own, b.offset.low):
		return exactly(b.offset.low), true
	case leader.unsure && explained:
		return exactly(leader.own), b.passed != mark{}
	default:
		return b.offset, true
	}
}
