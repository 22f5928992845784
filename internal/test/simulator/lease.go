package main

import (
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// A trap is a scenario that tries to make a leader serve reads under an expired lease. The
// leader is partitioned or paused while a new one is elected. Meanwhile, clients read from
// the old leader and write through other members. Random faults almost never produce this
// combination.

const (
	trapTime      = 3 * time.Second // maximum duration of a trap
	trapReadEvery = 30 * time.Millisecond
	// leasePromiseTime is roughly how long after the leader's last heartbeat its followers keep
	// their promise not to elect another leader. The leader's lease relies on that promise.
	leasePromiseTime = 600 * time.Millisecond
)

// trapLease tries to make the leader serve a stale read under an expired lease.
func (w *world) trapLease() {
	l := w.leader()
	if l == nil || len(w.members) < 2 || !w.history.deployed {
		return
	}
	w.stats.Traps++
	if w.profile.Timeouts && w.rng.IntN(2) == 0 {
		w.trapPatientLeader(l)
		return
	}
	kind, reader := w.rng.IntN(3), l
	if w.profile.wide() && len(w.members) > 3 && w.rng.IntN(2) == 0 {
		kind = 3
	}
	w.log("a trap of kind %d for the lease of %v", kind, l)
	switch kind {
	case 0: // the leader transfers leadership but never learns that the transfer succeeded
		w.clients[0].ask(&op{kind: opTransfer, payload: wire.AppendTransfer(nil, w.otherVoter(l))}, l)
		w.After(w.between(0, 20*time.Millisecond), func() { w.net.deafen(l) })
	case 1: // the leader's outgoing messages are dropped first, and later its incoming ones
		w.net.silence(l)
		w.After(w.between(leasePromiseTime/4, leasePromiseTime), func() { w.net.deafen(l) })
	case 3: // the leader is partitioned together with one follower, through which clients read
		reader = w.anyMember()
		w.net.isolate([]*member{l, reader})
	default: // the leader is paused, and is isolated when it resumes
		w.net.isolate([]*member{l})
		l.PausedTo = w.Now + w.between(leasePromiseTime, trapTime)
		w.stats.Pauses++
	}
	if kind > 0 && w.rng.IntN(2) == 0 {
		// Tell the members other than the reader that their connections to the leader have broken,
		// so that they notice the failure without waiting for a timeout.
		w.After(w.between(0, leasePromiseTime), func() { w.reportPeerLost(l, reader) })
	}
	end := w.Now + w.between(leasePromiseTime, trapTime)
	w.After(end-w.Now, w.net.heal)
	w.bait(reader, end)
}

// trapPatientLeader makes the voter with the longest election timeout the leader, and then
// partitions it. The others replace it long before it steps down, so only the end of its lease
// keeps it from serving stale reads.
func (w *world) trapPatientLeader(l *member) {
	patient := l
	for _, id := range l.Configuration().Voters() {
		if m := w.machines[id]; m.up && m.ElectionTimeoutMs() > patient.ElectionTimeoutMs() {
			patient = m
		}
	}
	w.log("a trap for the lease of %v, which has the longest election timeout", patient)
	if patient != l {
		w.clients[0].ask(&op{kind: opTransfer, payload: wire.AppendTransfer(nil, patient.id)}, l)
	}
	// The transfer, the term's first entry and a round of heartbeats take four round trips.
	w.After(4*w.profile.RoundTrip+leasePromiseTime/2, func() {
		if !w.faults || w.leader() != patient {
			return
		}
		w.net.isolate([]*member{patient})
		w.reportPeerLost(patient)
		for wait := trapReadEvery; wait < fixedTimeoutMax; wait += trapReadEvery {
			w.After(wait, func() { // the end of another partition heals all links
				if w.faults {
					w.net.cutOff([]*member{patient})
				}
			})
		}
		w.After(fixedTimeoutMax, w.net.heal)
		w.bait(patient, w.Now+fixedTimeoutMax)
	})
}

// otherVoter returns a random transfer target, or 0 to let the leader choose.
func (w *world) otherVoter(l *member) raft.ID {
	if m := w.anyMember(); m != l {
		return m.id
	}
	return 0
}

// bait sends lease reads to l and writes to the other members, until the given end time.
func (w *world) bait(l *member, end time.Duration) {
	if !w.faults || w.Now >= end {
		return
	}
	c := &client{w: w, once: true}
	c.ask(&op{kind: opCounter, mode: wire.Lease}, l)
	if m := w.anyMember(); m != l {
		c.ask(&op{kind: opInc}, m)
	}
	w.After(w.between(trapReadEvery/2, 2*trapReadEvery), func() { w.bait(l, end) })
}
