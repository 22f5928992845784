package replica

import (
	"slices"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// A standstill of the log serves a wire.Hold. It lets a client compute a chunk from the latest state, and have the chunk
// applied to exactly that state, even while other clients keep calling. The leader admits nothing meanwhile, so commands
// and ticks wait in their usual queues (admission.go). The chunk bypasses the queues, and ends the standstill.
//
// A standstill guarantees nothing. It ends early if a waiting call would otherwise fail, and a new leader
// does not know about it. The chunk must therefore check its own index.

const (
	// standstillMaxMs bounds the duration of a standstill. It is well below the time that a lease with a TTL of 10 s
	// has left when its renewal is sent, which is two thirds of the TTL.
	standstillMaxMs = 2000
)

// standstill is the leader's current or latest standstill.
type standstill struct {
	session uint64  // the session whose chunk bypasses the queues; 0 once the standstill has ended
	until   int64   // when the standstill ends or ended, on Replica.Clock
	via     raft.ID // the member that forwarded the request, if any
	request Ticket  // kept until the log is applied and the request gets its response
}

func (r *Replica) standsStill() bool { return r.admission.standstill.session != 0 }

// submitStandstill begins or releases a standstill on the leader.
func (r *Replica) submitStandstill(t Ticket, payload []byte) {
	r.handleRoleChange() // the election may have ended since the last output
	h := &r.admission.standstill
	ask, err := wire.DecodeHold(payload)
	switch {
	case err != nil:
		r.fail(t, command.CodeBadArgument, "hold: "+err.Error())
	case ask.Release:
		if ask.Session == h.session {
			r.endStandstill()
		}
		r.reply(t, command.AppendOK(nil, uint64(r.emitted), nil))
	case ask.Session == h.session: // a retry, which doesn't extend the standstill
		r.fail(h.request, command.CodeOverloaded, "the hold was requested again")
		h.request = t
		r.answerStandstill()
	case r.standsStill() || r.delayedCallsRemain():
		r.fail(t, command.CodeOverloaded, "another hold is delaying calls")
	default:
		r.beginStandstill(t, ask.Session)
	}
}

func (r *Replica) beginStandstill(t Ticket, session uint64) {
	a := &r.admission
	a.standstill = standstill{session: session, until: r.Clock() + standstillMaxMs, request: t}
	for _, q := range a.queues {
		for i := range q.calls {
			r.shortenStandstillFor(&q.calls[i])
		}
	}
	r.answerStandstill()
}

// delayedCallsRemain reports whether a call that the last standstill has delayed is still queued. Another standstill
// must not delay that call again.
func (r *Replica) delayedCallsRemain() bool {
	a := &r.admission
	wasDelayed := func(c queuedCall) bool { return !c.deferred() && c.since <= a.standstill.until }
	for _, q := range a.queues {
		if slices.ContainsFunc(q.calls, wasDelayed) {
			return true
		}
	}
	return false
}

// shortenStandstillFor makes the standstill end while a queued call can still meet its deadline, and while the
// queues have room for more calls. The margin exceeds that of Replica.isLate.
func (r *Replica) shortenStandstillFor(c *queuedCall) {
	a := &r.admission
	if !r.standsStill() {
		return
	}
	if c.ticket.To != nil {
		timeout := c.ticket.Deadline - c.since
		margin := 2 * min(answerMarginMs+2*a.commitMs, timeout/3)
		a.standstill.until = min(a.standstill.until, c.ticket.Deadline-margin)
	}
	if !a.queued.Takes(0, queuedCallsMax/2, r.budget.Queue()/2) {
		a.standstill.until = r.Clock()
	}
	r.expireStandstill()
}

// answerStandstill responds to the request once every earlier command has been applied.
func (r *Replica) answerStandstill() {
	h := &r.admission.standstill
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

// expireStandstill ends the standstill if it has timed out.
func (r *Replica) expireStandstill() {
	if r.standsStill() && r.Clock() >= r.admission.standstill.until {
		r.endStandstill()
	}
}

func (r *Replica) endStandstill() {
	r.fail(r.admission.standstill.request, command.CodeOverloaded, "the hold had to end before the earlier calls were applied")
	r.admission.standstill = standstill{until: r.Clock()}
}

// noteStandstillForwarder records which member forwarded a request, if that request began the current standstill.
func (r *Replica) noteStandstillForwarder(id raft.ID, req *wire.Request) {
	if req.Op != wire.OpHold {
		return
	}
	if ask, err := wire.DecodeHold(req.Payload); err == nil && ask.Session == r.admission.standstill.session {
		r.admission.standstill.via = id
	}
}

// passesWindow reports whether a follower must forward a request at once, because the request belongs
// to a standstill. The calls that fill the follower's window get no response until the standstill has ended.
func (f *forwarding) passesWindow(req *wire.Request) bool {
	if req.Op != wire.OpHold {
		return isChunkOf(f.holder, req.Payload)
	}
	if ask, err := wire.DecodeHold(req.Payload); err == nil && !ask.Release {
		f.holder = ask.Session
	}
	return true
}
