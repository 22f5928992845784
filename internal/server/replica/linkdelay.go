package replica

import (
	"slices"

	"github.com/syncsh/syncsh/internal/wire"
)

// The window (window.go) limits the bytes on the link to the leader, but even that much data may take
// longer to cross the link than a call has left. So while a follower forwards much data, it measures
// the delay with probes that queue on the link as calls do. The response times of the calls are
// unsuitable, because they include the wait for the leader's applier, which other calls can bypass.
//
// A probe is a forwarded status request. The leader of any release rejects it at once.

const (
	// probedBytesMin is the amount of forwarded data at which the link counts as busy.
	probedBytesMin = 32 << 10
	// probeEveryMs is the interval between probes on a busy link.
	probeEveryMs = 100
	// probeAgainMs is the interval on an idle link, while an earlier probe may have been lost.
	probeAgainMs = 1000
	// probesMax bounds the unanswered probes that are remembered.
	probesMax = 128
)

// linkDelay measures the round trip of a forwarded request.
type linkDelay struct {
	probes []probe // unanswered, oldest first
	sentAt int64   // when the last probe was sent, on Replica.Clock
	tookMs int64   // the round trip of the last answered probe; 0 once the link is idle
}

type probe struct {
	id     uint64
	sentAt int64
}

// probeLink sends a probe if one is due.
func (r *Replica) probeLink() {
	d, everyMs := &r.forwarding.delay, int64(probeEveryMs)
	switch idle := r.forwarding.bytes < probedBytesMin; {
	case r.Leader() == 0, r.IsLeader(), idle && len(d.probes) == 0:
		*d = linkDelay{}
		return
	case idle:
		everyMs = probeAgainMs
	}
	if r.Clock()-d.sentAt < everyMs {
		return
	}
	r.nextForward++
	d.sentAt = r.Clock()
	d.probes = append(d.probes[:min(len(d.probes), probesMax-1)], probe{r.nextForward, d.sentAt})
	r.sendToPeer(r.Leader(), wire.PeerMessage{Forward: &wire.Request{ID: r.nextForward, Op: wire.OpStatus}})
}

// stepProbeReply handles a response from the leader that may belong to a probe.
func (r *Replica) stepProbeReply(id uint64) {
	d := &r.forwarding.delay
	if i := slices.IndexFunc(d.probes, func(p probe) bool { return p.id == id }); i >= 0 {
		d.tookMs = r.Clock() - d.probes[i].sentAt
		d.probes = slices.Delete(d.probes, 0, i+1)
	}
}

// linkDelayMs estimates how long a forwarded request and its response spend on the link. It
// is 0 while the link is idle.
func (r *Replica) linkDelayMs() int64 {
	d := &r.forwarding.delay
	if len(d.probes) == 0 {
		return d.tookMs
	}
	return max(d.tookMs, r.Clock()-d.probes[0].sentAt)
}

// tooLateToForward reports whether the response to a request would probably miss its deadline.
// Besides the link's delay, which may grow, the leader needs a round trip to commit.
func (r *Replica) tooLateToForward(t Ticket) bool {
	delay := r.linkDelayMs()
	return delay > 0 && t.Deadline-r.Clock() <= 3*delay/2+r.roundTripMs
}
