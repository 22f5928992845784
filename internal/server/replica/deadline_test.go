package replica

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// drain applies entries until no call is queued or in the log.
func (l *loadedLeader) drain() {
	for len(l.works) > 0 || len(l.r.pending) > 0 || len(l.r.open) > 0 || l.r.admission.queued.count > 0 {
		l.applyNextEntry()
	}
}

// Calls keep arriving in one session, at a multiple of the rate at which they can run. The applier
// must stay busy with calls that end in time, and all others must be rejected and never run.
func TestOverloadEndsInRejections(t *testing.T) {
	const timeout, length = 2 * time.Second, 10 * time.Second
	for _, takes := range []time.Duration{5 * time.Millisecond, 100 * time.Millisecond, 500 * time.Millisecond} {
		for _, load := range []time.Duration{3, 10} {
			t.Run(fmt.Sprintf("%d times the capacity for %v", load, takes), func(t *testing.T) {
				l := newLoadedLeader(t)
				c := l.newClient(1)
				c.final = true
				for sent := time.Duration(0); l.elapsed < length; l.applyNextEntry() {
					for ; sent <= l.elapsed*load/takes; sent++ {
						c.call(1, "heavy", takes, timeout)
					}
				}
				busy := time.Duration(len(c.applied)) * takes
				l.drain()
				if len(c.timedOut) > 0 || len(c.sentAt) > 0 || !slices.Equal(l.executed, c.applied) {
					t.Errorf("%d calls timed out, %d have no response; %d ran, %d were acknowledged", len(c.timedOut), len(c.sentAt), len(l.executed), len(c.applied))
				}
				if busy < length*9/10 || c.slowest > timeout {
					t.Errorf("the applier worked for %v; the slowest call took %v", busy, c.slowest)
				}
				l.wantIdle()
			})
		}
	}
}

// A client pipelines so many calls that the later ones are deferred. If the client retries those
// calls, they must execute in their original order, even though the retries arrive in reverse
// order. If the client does not retry, they must never execute.
func TestPipelineKeepsItsOrder(t *testing.T) {
	for _, clientRetries := range []bool{true, false} {
		l := newLoadedLeader(t)
		c := l.newClient(1)
		c.call(500, "heavy", expensiveCallTime, 2*time.Second)
		for len(l.works) > 0 || len(l.r.pending) > 0 || len(l.r.open) > 0 || l.r.admission.queued.count > 0 {
			l.applyNextEntry()
			late := c.deferred
			if clientRetries {
				c.deferred = nil
				for _, id := range slices.Backward(late) {
					c.send(id, "heavy", expensiveCallTime, 2*time.Second)
				}
			}
		}
		if c.rejected > 0 || !slices.IsSorted(l.executed) || len(l.executed)+len(c.deferred) != 500 || (len(c.deferred) == 0) != clientRetries {
			t.Errorf("retries: %v; %d calls were rejected and %d deferred, these were executed: %v", clientRetries, c.rejected, len(c.deferred), l.executed)
		}
		l.wantIdle()
	}
}

// The calls after a deferred one wait for its retry, while other clients proceed. They continue
// once the client reports that it has given up on that call, or else after a grace period.
func TestQueuePausesForARetry(t *testing.T) {
	for _, givesUp := range []bool{true, false} {
		l := newLoadedLeader(t)
		c, other := l.newClient(1), l.newClient(2)
		c.call(200, "heavy", expensiveCallTime, time.Second)
		c.call(1, "heavy", expensiveCallTime, time.Minute)
		for len(c.sentAt) > 1 {
			l.applyNextEntry()
		}
		deferredAt := l.elapsed
		other.call(10, "heavy", expensiveCallTime, time.Minute)
		l.await(other)
		if len(c.sentAt) != 1 || len(other.applied) != 10 {
			t.Fatalf("%d calls wait behind the deferred ones; %d of another client ran", len(c.sentAt), len(other.applied))
		}
		if givesUp {
			c.acked = 200
			c.call(1, "heavy", expensiveCallTime, time.Minute)
		}
		l.await(c)
		if waited := l.elapsed - deferredAt; waited < time.Second != givesUp || !slices.Contains(c.applied, 201) {
			t.Errorf("gives up: %v; the last call waited for %v, and these ran: %v", givesUp, waited, c.applied)
		}
		l.wantIdle()
	}
}

// The lines of a batch have slightly different deadlines. Once one is rejected, no later line may
// run, even if it is cheap enough to end in time.
func TestRejectionTakesTheRestOfABatch(t *testing.T) {
	l := newLoadedLeader(t)
	c := l.newClient(1)
	c.final = true
	for i := range time.Duration(20) {
		c.call(1, "heavy", 300*time.Millisecond, 2*time.Second+i*time.Millisecond)
		c.call(1, "light", cheapCallTime, 2*time.Second+i*time.Millisecond)
	}
	l.drain()
	if n := len(c.applied); c.rejected == 0 || n == 0 || c.applied[n-1] != uint64(n) {
		t.Errorf("%d calls were rejected, and these ran: %v", c.rejected, c.applied)
	}
}

// A client that has stopped waiting for an attempt may retry before the leader defers that attempt.
// The queue must not pause for a retry that it already has.
func TestEarlyRetryNeedsNoPlace(t *testing.T) {
	l := newLoadedLeader(t)
	c := l.newClient(1)
	c.call(100, "heavy", expensiveCallTime, time.Second)
	for l.elapsed < 500*time.Millisecond {
		l.applyNextEntry()
	}
	c.send(100, "heavy", expensiveCallTime, time.Minute)
	c.acked = 99
	c.call(1, "heavy", expensiveCallTime, time.Minute)
	l.drain()
	if l.elapsed > retryGraceMs*time.Millisecond || !slices.Contains(c.deferred, 100) || !slices.Contains(c.applied, 100) {
		t.Errorf("after %v, these calls were deferred: %v; these ran: %v", l.elapsed, c.deferred, c.applied)
	}
	l.wantIdle()
}
