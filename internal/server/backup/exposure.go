package backup

import "time"

const (
	// samplesMax bounds the memory of an exposure during a long outage.
	samplesMax = 2048
	// behindAfter is the exposure, beyond the delay, that raises the alarm backup_behind.
	behindAfter = 15 * time.Second
	// takeoverGrace delays that alarm on a node that has just taken over, and doesn't know the exposure yet.
	takeoverGrace = 5 * time.Second
)

// updateExposure returns the age of the cluster's oldest change that can't be restored yet. Any entry that this node
// has yet to apply may be such a change. c.mu is held.
func (c *Coordinator) updateExposure(now time.Time) time.Duration {
	applied := c.applied() // first, so that changed covers it
	changed, safe := c.Host.ChangedAt(), c.safe
	if changed <= safe { // the rest is housekeeping
		safe = max(safe, applied)
	}
	if c.committed > applied {
		changed = max(changed, c.committed)
	}
	return c.exposure.update(now, changed, safe)
}

func (c *Coordinator) whyBehind() string {
	switch {
	case c.failure != nil:
		return c.failure.Error()
	case c.hasPosition() && !c.at.isContiguous():
		return "they need a new backup, which has not finished"
	case c.committed > c.applied():
		return "this node is behind the cluster"
	}
	return "the uploads are slow, or hang"
}

// An exposure tracks the age of the oldest change that can't be restored yet.
type exposure struct {
	waiting   []sample // in order
	sampled   uint64   // the index of the latest sample
	updatedAt time.Time
	inherited uint64 // the changes up to this index preceded the first update
}

// A sample says that the changes up to an index arrived no earlier than a time.
type sample struct {
	index uint64
	since time.Time
}

// update takes the index of the latest change and the highest restorable one, and returns the age.
func (e *exposure) update(now time.Time, changed, safe uint64) time.Duration {
	if e.updatedAt.IsZero() {
		e.updatedAt = now
		e.inherited = changed
	}
	if changed > e.sampled {
		e.sampled = changed
		e.waiting = append(e.waiting, sample{changed, e.updatedAt})
	}
	e.updatedAt = now
	for len(e.waiting) > 0 && e.waiting[0].index <= safe {
		e.waiting = e.waiting[1:]
	}
	if len(e.waiting) == 0 && changed > safe { // the destination has lost what it had
		e.waiting = append(e.waiting, sample{changed, now})
	}
	if len(e.waiting) >= samplesMax { // halve the resolution, and err towards a greater age
		for i := range samplesMax / 2 {
			e.waiting[i] = sample{e.waiting[2*i+1].index, e.waiting[2*i].since}
		}
		e.waiting = e.waiting[:samplesMax/2]
	}
	if len(e.waiting) == 0 {
		return 0
	}
	return now.Sub(e.waiting[0].since)
}

// backdate corrects the age after a restart, given the time of a waiting change that is older than the process.
func (e *exposure) backdate(since time.Time) {
	if len(e.waiting) > 0 && since.Before(e.waiting[0].since) {
		e.waiting[0].since = since
	}
}
