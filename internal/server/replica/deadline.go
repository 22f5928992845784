package replica

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// A queued call leaves its queue shortly before its deadline, and never runs. The applier's time
// thus goes to callers that are still waiting, and the others learn that nothing happened.
//
// Most such calls are rejected as overloaded. But a deadline may end just one of several attempts,
// and if a pipelined call were rejected, the calls after it would overtake its retry. So unless
// the attempt is final, the call is deferred: the client is asked to retry, and the queue pauses
// at the call's place until the retry arrives or the client gives up.

const (
	// A call needs answerMarginMs plus twice the commit latency to get from admission to
	// response. A call with less time left is rejected, since a definite failure is more
	// useful than a timeout with an unknown outcome.
	answerMarginMs = 200
	// retryGraceMs is how long a deferred call keeps its place in the queue.
	retryGraceMs = 2000
)

const tooMuchWork = "the leader has more work than it can finish in time; nothing happened"

// deferred reports whether c only keeps a place for a retry. It then has no ticket or payload.
func (c *queuedCall) deferred() bool { return c.retryBy != 0 }

// isLate reports whether the response to a queued call would probably miss its deadline, if the
// applier needs workNs to finish the call. The margin is limited to a part of the call's timeout,
// so that a short timeout or a long call still has a chance.
func (r *Replica) isLate(q *clientQueue, c *queuedCall, workNs int64) bool {
	deadline, commitMs := c.ticket.Deadline, r.admission.commitMs
	if c.final && deadline <= q.cutoff {
		return true
	}
	timeout := deadline - c.since
	margin := min(answerMarginMs+2*commitMs, timeout/2)
	margin = min(margin+workNs/nsPerMs, timeout*3/4)
	if deadline-r.Clock() > max(margin, 3*commitMs/2) {
		return false
	}
	// The lines of an HTTP batch arrive with nearly the same deadline. The rest of the batch must be
	// rejected too, or those lines would run before the retry of this line.
	q.cutoff = max(q.cutoff, deadline+min(expireEveryMs, timeout/10))
	return true
}

// expireQueued rejects or defers the queued calls that are late, and drops those whose client
// is gone.
func (r *Replica) expireQueued() {
	a := &r.admission
	r.rejectQueued(command.CodeOverloaded, tooMuchWork, func(q *clientQueue, c *queuedCall) bool {
		switch client, ok := c.ticket.To.(Abandoner); {
		case c.ticket.To == nil: // the leader's own command, or a deferred call
			return c.deferred() && c.retryBy <= r.Clock()
		case ok && client.Gone():
			return true
		case !r.isLate(q, c, 0):
			return false
		case c.final || c.serial == 0:
			return true
		// If the network is the limit, a retry would only add to its load.
		case q.pipelined && a.applierBound, q.calls[0].deferred():
			r.reply(c.ticket, command.AppendDeferred(nil))
			a.queued.bytes -= len(c.payload)
			*c = queuedCall{serial: c.serial, retryBy: r.Clock() + retryGraceMs}
			return false
		}
		return true
	})
	for _, q := range slices.Clone(a.paused) {
		a.resume(q)
	}
}

// pause sets aside a queue whose first call is deferred. The caller has removed the queue from a.turns.
func (a *admission) pause(q *clientQueue) {
	q.paused, a.paused = true, append(a.paused, q)
	a.resume(q)
}

// resume returns a paused queue to the turns, unless it still waits for a retry.
func (a *admission) resume(q *clientQueue) {
	if !q.paused {
		return
	}
	for len(q.calls) > 0 && q.calls[0].deferred() {
		retried := len(q.calls) > 1 && q.calls[1].serial == q.calls[0].serial // the retry arrived before the attempt was deferred
		if !retried && q.calls[0].serial > q.acked {
			return
		}
		a.dequeue(q)
	}
	q.paused = false
	a.paused = slices.DeleteFunc(a.paused, func(other *clientQueue) bool { return other == q })
	if len(q.calls) > 0 {
		a.turns[express] = append(a.turns[express], q) // admitQueued moves the queue if its next call is expensive
	}
}
