package main

import (
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// network carries peer frames, and may reorder, delay, duplicate or drop them. In a
// wide-area world it preserves their order; see links.go.
type network struct {
	w   *world
	cut map[[2]raft.ID]bool // cut links, keyed by {from, to}

	routes     map[[2]raft.ID]*route
	checksOnce bool // all connections are healthy, so sentOnce applies
}

func (n *network) init(w *world) {
	n.w = w
	n.cut = map[[2]raft.ID]bool{}
	n.routes = map[[2]raft.ID]*route{}
}

// send sends a peer message, and returns false if the connection is known to be broken.
// Raft messages may be duplicated. Forwarded requests and responses are not: they use a
// connection between two processes, and are lost if either one ends.
func (n *network) send(from *member, to raft.ID, msg wire.PeerMessage) bool {
	w := n.w
	target := w.machines[to]
	if target == nil || target == from {
		w.fail(simulatorItself, "%v sends to %v", from, to)
	}
	if msg.Raft != nil {
		w.history.says(from, msg.Raft)
		if n.checksOnce {
			n.sentOnce(from, msg.Raft)
		}
	}
	w.stats.Sent++
	frame := wire.AppendPeer(nil, msg)
	if n.cut[[2]raft.ID{from.id, to}] {
		w.stats.CutOff++
		return w.rng.IntN(2) == 0
	}
	if w.chance(w.profile.Drop) {
		w.stats.Dropped++
		return true
	}
	var delay time.Duration
	if w.profile.wide() {
		delay = n.queue(from.id, to, msg, len(frame))
	} else {
		delay = n.delay()
		if !w.faults && msg.Raft != nil && msg.Raft.Kind == raft.MsgSnapshot {
			delay = n.afterEarlierChunks(from.id, to, delay)
		}
	}
	life := target.life
	if msg.Raft == nil || w.profile.wide() {
		w.After(delay, func() {
			if target.life == life {
				n.arrive(from.id, target, frame)
			}
		})
		return true
	}
	w.After(delay, func() { n.arrive(from.id, target, frame) })
	if w.chance(w.profile.Double) {
		w.stats.Doubled++
		again := slices.Clone(frame)
		w.After(n.delay(), func() { n.arrive(from.id, target, again) })
	}
	return true
}

func (n *network) delay() time.Duration {
	w := n.w
	if w.chance(w.profile.Slow) {
		w.stats.Slow++
		return w.between(100*time.Millisecond, 3*time.Second)
	}
	return w.between(50*time.Microsecond, w.profile.DelayMax)
}

// afterEarlierChunks lengthens the delay of a snapshot's chunk, so that it overtakes no other. To a transfer, each
// overtaken chunk is a lost one, which costs an election timeout. So reordering is a fault, and ends with the others.
func (n *network) afterEarlierChunks(from, to raft.ID, delay time.Duration) time.Duration {
	r := n.route(from, to)
	r.bulkFree = max(r.bulkFree+time.Nanosecond, n.w.Now+delay)
	return r.bulkFree - n.w.Now
}

func (n *network) arrive(from raft.ID, to *member, frame []byte) {
	w := n.w
	if !to.up || n.cut[[2]raft.ID{from, to.id}] {
		w.stats.CutOff++
		return
	}
	msg, err := wire.DecodePeer(frame)
	if err != nil {
		w.fail(messagesAccepted, "%v can't read a frame of %v: %v", to, from, err)
	}
	msg.From = from
	if !to.hears(msg) {
		return
	}
	if r := msg.Raft; r != nil && r.Kind != raft.MsgHeartbeat && r.Kind != raft.MsgHeartbeatReply {
		w.log("%v <- %v", to, r)
	}
	if r := msg.Raft; r != nil && r.Kind == raft.MsgSnapshot {
		to.receivedChunk(from, r.Snapshot, frame)
	}
	to.Receive(msg)
}

// cutLink cuts the link from a to b, and optionally the link from b to a.
func (n *network) cutLink(a, b *member, both bool) {
	n.cut[[2]raft.ID{a.id, b.id}] = true
	if both {
		n.cut[[2]raft.ID{b.id, a.id}] = true
		n.w.stats.CutsBothWays++
	} else {
		n.w.stats.CutsOneWay++
	}
}

// deafen cuts all links to m. Its counterpart, silence, cuts all links from m.
func (n *network) deafen(m *member) {
	for _, x := range n.w.members {
		if x != m {
			n.cutLink(x, m, false)
		}
	}
}

func (n *network) silence(m *member) {
	for _, x := range n.w.members {
		if x != m {
			n.cutLink(m, x, false)
		}
	}
}

// isolate partitions a group from the other members, and counts that as a fault.
func (n *network) isolate(group []*member) {
	n.cutOff(group)
	n.w.stats.Partitions++
}

func (n *network) cutOff(group []*member) {
	for _, a := range group {
		for _, b := range n.w.members {
			if !slices.Contains(group, b) {
				n.cut[[2]raft.ID{a.id, b.id}] = true
				n.cut[[2]raft.ID{b.id, a.id}] = true
			}
		}
	}
}

func (n *network) heal() { clear(n.cut) }
