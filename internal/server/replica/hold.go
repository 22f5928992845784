package replica

import (
	"slices"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// A hold lets a client compute a chunk from the latest state, and have the chunk applied to exactly
// that state, even while other clients keep calling. The leader admits nothing during the hold, so
// commands and ticks wait in their usual queues (admission.go). The chunk bypasses the queues, and ends
// the hold.
//
// A hold guarantees nothing. It ends early if a waiting call would otherwise fail, and a new leader
// does not know about it. The chunk must therefore check its own index.

const (
	// holdMaxMs bounds the duration of a hold. It is well below the time that a lease with a TTL of 10 s
	// has left when its renewal is sent, which is two thirds of the TTL.
	holdMaxMs = 2000
)

// hold is the leader's current or latest hold.
type hold struct {
	session uint64  // the session whose chunk bypasses the queues; 0 once the hold has ended
	until   int64   // when the hold ends or ended, on Replica.Clock
	via     raft.ID // the member that forwarded the request, if any
	request Ticket  // kept until the log is applied and the request gets its response
}

func (r *Replica) holding() bool { return r.admission.hold.session != 0 }

// submitHold begins or releases a hold on the leader.
func (r *Replica) submitHold(t Ticket, payload []byte) {
	r.handleRoleChange() // the election may have ended since the last output
	h := &r.admission.hold
	ask, err := wire.DecodeHold(payload)
	switch {
	case err != nil:
		r.fail(t, command.CodeBadArgument, "hold: "+err.Error())
	case ask.Release:
		if ask.Session == h.session {
			r.endHold()
		}
		r.reply(t, command.AppendOK(nil, uint64(r.emitted), nil))
	case ask.Session == h.session: // a retry, which doesn't extend the hold
		r.fail(h.request, command.CodeOverloaded, "the hold was requested again")
		h.request = t
		r.answerHold()
	case r.holding() || r.heldCallsRemain():
		r.fail(t, command.CodeOverloaded, "another hold is delaying calls")
	default:
		r.beginHold(t, ask.Session)
	}
}

func (r *Replica) beginHold(t Ticket, session uint64) {
	a := &r.admission
	a.hold = hold{session: session, until: r.Clock() + holdMaxMs, request: t}
	for _, q := range a.queues {
		for i := range q.calls {
			r.shortenHoldFor(&q.calls[i])
		}
	}
	r.answerHold()
}

// heldCallsRemain reports whether a call that the last hold has delayed is still queued. Another hold
// must not delay that call again.
func (r *Replica) heldCallsRemain() bool {
	a := &r.admission
	wasHeld := func(c queuedCall) bool { return !c.deferred() && c.since <= a.hold.until }
	for _, q := range a.queues {
		if slices.ContainsFunc(q.calls, wasHeld) {
			return true
		}
	}
	return false
}

// shortenHoldFor makes the hold end while a queued call can still meet its deadline, and while the
// queues have room for more calls. The margin exceeds that of Replica.isLate.
func (r *Replica) shortenHoldFor(c *queuedCall) {
	a := &r.admission
	if !r.holding() {
		return
	}
	if c.ticket.To != nil {
		timeout := c.ticket.Deadline - c.since
		margin := 2 * min(answerMarginMs+2*a.commitMs, timeout/3)
		a.hold.until = min(a.hold.until, c.ticket.Deadline-margin)
	}
	if !a.queued.Takes(0, queuedCallsMax/2, r.budget.Queue()/2) {
		a.hold.until = r.Clock()
	}
	r.expireHold()
}

// answerHold responds to the request once every earlier command has been applied.
func (r *Replica) answerHold() {
	h := &r.admission.hold
	if h.request.To == nil || len(r.open) > 0 || r.applied.Index != r.raft.Status().LastIndex {
		return
	}
	values := codec.AppendBytes(codec.AppendArrayLen(nil, 1), r.applied.Digest[:])
	r.reply(h.request, command.AppendOK(nil, uint64(r.applied.Index), values))
	h.request = Ticket{}
}

// isChunkOf reports whether cmd is a chunk in the given session.
func isChunkOf(session uint64, cmd []byte) bool {
	if session == 0 {
		return false
	}
	head, _, err := command.Split(command.WithoutBy(cmd))
	return err == nil && head.Kind == command.Exec && head.In && head.Session == session
}

// expireHold ends the hold if it has timed out.
func (r *Replica) expireHold() {
	if r.holding() && r.Clock() >= r.admission.hold.until {
		r.endHold()
	}
}

func (r *Replica) endHold() {
	r.fail(r.admission.hold.request, command.CodeOverloaded, "the hold had to end before the earlier calls were applied")
	r.admission.hold = hold{until: r.Clock()}
}

// noteHoldForwarder records which member forwarded a request, if that request began the current hold.
func (r *Replica) noteHoldForwarder(id raft.ID, req *wire.Request) {
	if req.Op != wire.OpHold {
		return
	}
	if ask, err := wire.DecodeHold(req.Payload); err == nil && ask.Session == r.admission.hold.session {
		r.admission.hold.via = id
	}
}

// passesWindow reports whether a follower must forward a request at once, because the request belongs
// to a hold. The calls that fill the follower's window get no response until the hold has ended.
func (f *forwarding) passesWindow(req *wire.Request) bool {
	if req.Op != wire.OpHold {
		return isChunkOf(f.holder, req.Payload)
	}
	if ask, err := wire.DecodeHold(req.Payload); err == nil && !ask.Release {
		f.holder = ask.Session
	}
	return true
}
