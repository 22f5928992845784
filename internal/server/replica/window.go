package replica

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// A call that is queued on a slow link can't be withdrawn. If it times out, its outcome is
// unknown, and the retry lengthens the queue. So a leader limits its uncommitted bytes, and
// a follower limits its forwarded bytes. The limit, called the window, is the amount of
// data that was recently acknowledged. The excess waits in the replica, where it can still
// be rejected as overloaded.

const (
	// The window holds as much data as the link delivers in windowMs plus two round trips.
	windowMs = 300
	// windowBytesMin is the initial window, which doubles every round trip under load.
	windowBytesMin = 1 << 20
	// Forwarded requests smaller than queuedBytesMin don't wait for room in the window.
	queuedBytesMin = 1 << 10
	// turnBytes is how much one client sends in its turn.
	turnBytes = 64 << 10
)

const linkSaturated = "the link to the leader is saturated; nothing happened"

// window is an exponentially decaying sum of confirmed bytes.
type window int64

func (w window) admits(inFlight int) bool { return int64(inFlight) < max(int64(w), windowBytesMin) }

// windowMs is about how long a call is in flight while a link is saturated.
func (r *Replica) windowMs() int64 { return windowMs + 2*r.roundTripMs }

// decayWindows decays the windows by the time that has passed.
func (r *Replica) decayWindows(passedMs int64) {
	for _, w := range []*window{&r.admission.window, &r.forwarding.window} {
		*w = *w * window(r.windowMs()) / window(r.windowMs()+passedMs)
	}
}

// forwarding is a follower's flow control towards the leader.
type forwarding struct {
	window window
	bytes  int // size of the requests awaiting the leader's response
	delay  linkDelay
	holder uint64 // the session of the latest hold that was forwarded

	queues map[uint64][]unforwarded // by client; empty queues are removed
	turns  []uint64                 // the same clients, in round-robin order
	queued Backlog
}

// unforwarded is a request that is waiting to be forwarded.
type unforwarded struct {
	ticket Ticket
	req    wire.Request
	until  int64 // when to reject the request, on Replica.Clock; leaves time to complete it before the deadline
}

// queueForward queues or rejects a request that can't be forwarded yet. It returns false if the
// request can be sent at once.
func (r *Replica) queueForward(t Ticket, req wire.Request) bool {
	f := &r.forwarding
	free := len(req.Payload) < queuedBytesMin || (len(f.turns) == 0 && f.window.admits(f.bytes))
	if free && len(f.turns) == 0 {
		return false
	}
	client, _, _ := classify(req.Payload)
	queue := f.queues[client]
	switch {
	case free && queue == nil:
		return false
	case r.tooLateToForward(t), t.Deadline-r.Clock() <= 2*expireEveryMs: // expireUnforwarded might not run before the deadline
		r.fail(t, command.CodeOverloaded, linkSaturated)
		return true
	case !f.queued.Takes(len(req.Payload), ForwardedMax, 2*r.budget.Queue()):
		r.fail(t, command.CodeOverloaded, "too many calls are waiting for the leader")
		return true
	case queue == nil:
		if f.queues == nil {
			f.queues = map[uint64][]unforwarded{}
		}
		f.turns = append(f.turns, client)
	}
	reserve := max((t.Deadline-r.Clock())/2, 2*r.windowMs())
	f.queues[client] = append(queue, unforwarded{t, req, t.Deadline - reserve})
	f.queued.Add(len(req.Payload))
	return true
}

func (r *Replica) forwardDue() bool {
	f := &r.forwarding
	return len(f.turns) > 0 && f.window.admits(f.bytes)
}

// forwardQueued forwards queued requests, round-robin by client, until the window is full.
func (r *Replica) forwardQueued() {
	for f := &r.forwarding; r.forwardDue(); {
		client := f.turns[0]
		queue := f.queues[client]
		h := queue[0]
		queue[0] = unforwarded{}
		f.turns = f.turns[1:]
		if len(queue) > 1 {
			f.queues[client], f.turns = queue[1:], append(f.turns, client)
		} else {
			delete(f.queues, client)
		}
		f.queued.remove(len(h.req.Payload))
		if r.Leader() == 0 || r.IsLeader() {
			r.fail(h.ticket, command.CodeNoLeader, "the leader changed before the call was forwarded; nothing happened")
		} else {
			r.sendForward(h.ticket, h.req)
		}
	}
}

// expireUnforwarded rejects queued requests that have too little time left.
func (r *Replica) expireUnforwarded() {
	f := &r.forwarding
	f.turns = slices.DeleteFunc(f.turns, func(client uint64) bool {
		f.queues[client] = slices.DeleteFunc(f.queues[client], func(h unforwarded) bool {
			if h.until > r.Clock() {
				return false
			}
			f.queued.remove(len(h.req.Payload))
			r.fail(h.ticket, command.CodeOverloaded, linkSaturated)
			return true
		})
		if len(f.queues[client]) > 0 {
			return false
		}
		delete(f.queues, client)
		return true
	})
}

// endForward removes a forwarded request and returns its ticket.
func (r *Replica) endForward(id uint64) Ticket {
	f := r.forwards[id]
	delete(r.forwards, id)
	r.forwarding.bytes -= f.bytes
	return f.ticket
}
