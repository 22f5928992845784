package quota

import "cmp"

// Overdraft is enough for at least 200 reservations of the built-in queues. Further workers wait.
const Overdraft = 256 << 10

// Excess says why the usage may already be above the growth limit.
type Excess struct {
	// Exceeded is the usage at the time when the quota was set below it, and 0 once the data fits.
	Exceeded int64
	// Excused is the growth that was admitted with the verdict Excused, and has not been deleted since.
	Excused int64
	// Waiting is what timers may add while they wait for the quota, and 0 if none waits.
	Waiting int64
}

// A Transaction is about to be committed. Its functions are costly, and are called only if the verdict depends on them.
type Transaction struct {
	Ceiling int64
	Usage   int64 // after the transaction
	// Lost returns the part of the growth that is no new data, but the discounts and savings that tables have lost.
	Lost func() int64
	// Reserves reports whether the transaction reserves a job.
	Reserves func() bool
	// Returns reports whether the transaction returns a reserved job without freeing a timer.
	Returns func() bool
}

// A Verdict says whether a transaction is admitted, and why.
type Verdict int

const (
	Refused Verdict = iota
	Fits
	// Excused admits a transaction that adds no data, and yet counts more: it turns a boolean into a number, or
	// moves an entry into a table that is then too large for its discount. Programs rely on such calls at a full quota.
	// It also admits one that replaces index entries with other data, of up to their length plus 64 bytes each.
	Excused
	// Overdrawn admits a reservation, since a queue shrinks only after it has grown. Calls that only add data can't
	// use the overdraft, so producers can't take it from the workers. But nothing makes a reservation return its bytes,
	// so it can stay exhausted, as by failed jobs that wait for their backoff. The return of a reserved job has a second
	// overdraft, because it may need a timer even then.
	Overdrawn
)

// Admit decides whether a transaction may be committed. The overdraft comes on top of what was excused.
func (l *Limits) Admit(tx Transaction, e Excess) Verdict {
	limit := l.base(e) + l.overdraft() + e.Waiting
	switch {
	case tx.Usage <= tx.Ceiling:
		return Fits
	case tx.Usage <= limit+l.excusedMax(e) && tx.Usage-tx.Lost() <= tx.Ceiling:
		return Excused
	case tx.Usage <= limit+e.Excused && tx.Reserves():
		return Overdrawn
	case tx.Usage <= limit+e.Excused+l.overdraft() && tx.Returns():
		return Overdrawn
	}
	return Refused
}

// overdraft returns Overdraft, or more where pinned bytes lower the quota, since a reservation pins its timer.
func (l *Limits) overdraft() int64 {
	if inMemory := l.InMemory(l.Pinned); l.Bounded() && l.Default < inMemory && inMemory == l.InEffect() {
		return ColdRatio * Overdraft
	}
	return Overdraft
}

// base returns the usage from which the overdraft and the excused growth count.
func (l *Limits) base(e Excess) int64 { return cmp.Or(l.Cap, e.Exceeded, l.InEffect()) }

// excusedMax limits the excused growth. Without a limit, calls could lose a discount, trade it back for
// data, and repeat that forever. The limit is a sixteenth of the quota. A lowered quota may be exceeded by up to
// two thirds, as long as the state stays within the default.
func (l *Limits) excusedMax(e Excess) int64 {
	base := l.base(e)
	// No table's discount is as much as two thirds of its size, so calls that add no data need no more.
	needed := base * 2 / 3
	safe := max(l.Capacity()-base, base/marginDivisor)
	return min(needed, safe)
}

// StillExcused returns as much of e.Excused as remains at the given usage.
func (l *Limits) StillExcused(e Excess, usage int64) int64 {
	return max(min(e.Excused, usage-l.base(e), l.excusedMax(e)), 0)
}

// Exceeded returns Excess.Exceeded for a quota that has just been set.
func (l *Limits) Exceeded(usage int64) int64 {
	if quota := l.InEffect(); quota > 0 && usage > quota {
		return usage
	}
	return 0
}
