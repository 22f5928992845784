package lab

import (
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// The latency of normal and of delayed messages.
const (
	delayMin = 50 * time.Microsecond
	delayMax = time.Millisecond
	lateMin  = 20 * time.Millisecond
	lateMax  = 400 * time.Millisecond
	// When Config.View is set, messages travel slowly enough to be animated, but their
	// latency stays far below the election timeout.
	slowMin = 30 * time.Millisecond
	slowMax = 45 * time.Millisecond
)

// send sends a peer message. Raft messages may be duplicated. Forwarded requests and
// responses are not: they use a connection between two processes, and are lost if either
// one ends.
func (w *World) send(from *member, to raft.ID, msg wire.PeerMessage) {
	target := w.members[to-1]
	frame := wire.AppendPeer(nil, msg) // encode it so that sender and receiver share no memory
	kind := kindOf(&msg)
	if !w.reaches(from.id, to) {
		w.lost(from.name, target.name, kind)
		return
	}
	if w.chance(dropChance) {
		w.stats.Lost++
		w.lost(from.name, target.name, kind)
		return
	}
	process := target.Process
	delay := w.delay()
	w.sent(from.name, target.name, kind, delay)
	if msg.Raft == nil {
		w.deliver(delay, func() {
			if target.Process == process {
				w.arrive(from.id, target, frame)
			}
		})
		return
	}
	w.deliver(delay, func() { w.arrive(from.id, target, frame) })
	if w.chance(doubleChance) {
		w.stats.Doubled++
		again := slices.Clone(frame)
		w.deliver(w.delay(), func() { w.arrive(from.id, target, again) })
	}
}

// deliver schedules the arrival of a peer message.
func (w *World) deliver(delay time.Duration, arrive func()) {
	w.idle.messages++
	w.After(delay, func() {
		w.idle.messages--
		arrive()
	})
}

func (w *World) delay() time.Duration {
	if w.chance(lateChance) {
		w.stats.Late++
		return w.between(lateMin, lateMax)
	}
	return w.travel()
}

// travel returns a random latency for a message that is not delayed.
func (w *World) travel() time.Duration {
	if w.conf.View != nil {
		return w.between(slowMin, slowMax)
	}
	return w.between(delayMin, delayMax)
}

func (w *World) arrive(from raft.ID, to *member, frame []byte) {
	if !to.up || !w.reaches(from, to.id) {
		return
	}
	msg, err := wire.DecodePeer(frame)
	if err != nil {
		w.fail(err)
		return
	}
	msg.From = from
	to.Receive(msg)
}

// link is a one-way connection between two members.
type link struct{ from, to raft.ID }

func (w *World) reaches(from, to raft.ID) bool {
	return !w.cut[link{from, to}] && !w.apart[link{from, to}]
}

func (w *World) isolate(m *member, cut map[link]bool) {
	for _, x := range w.members {
		if x != m {
			cut[link{m.id, x.id}], cut[link{x.id, m.id}] = true, true
		}
	}
}
