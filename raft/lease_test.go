package raft

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// The lease simulation checks that a leader never serves a stale read from its lease (scenarios 32,
// 33 and 72 in raft/testdata/README.md).
//
// Time advances one millisecond at a time. One member's clock may run up to 1.22 times as fast as
// another's, which is just below the factor of 1.25 that leases tolerate. Messages arrive quickly,
// so the leader usually holds a lease. The simulation then makes the followers believe that the
// leader is gone, although it is still running or only paused. It requests lease reads from every
// member that considers itself the leader.
const (
	leaseTickMs     = 20
	leaseSeconds    = 6
	leasePromiseMs  = 200
	leaseDurationMs = 160
)

func TestLeases(t *testing.T) {
	effort.Long(t)
	total := map[string]int{}
	for seed := range effort.EachSeed[uint64](t, 10, 50, 200) {
		w := newWorld(seed)
		if err := w.runLeases(); err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, strings.Join(w.eventLog, "\n"))
		}
		for k, v := range w.eventCounts {
			total[k] += v
		}
	}
	t.Log(total)
	if effort.SeedsChosen() || effort.Quick() {
		return
	}
	for _, k := range []string{"lease", "no lease", "asleep", "depose", "handed over", "read", "joint"} {
		if total[k] == 0 {
			t.Errorf("never happened: %s", k)
		}
	}
}

func (a *simMember) clock(w *world) uint64 {
	return uint64(float64(w.nowMs-a.startedAt) * a.clockSpeed)
}

func (w *world) runLeases() (err error) {
	defer func() {
		if f, ok := recover().(failure); ok {
			err = f.error
		}
	}()
	w.rng, w.leases = rand.New(rand.NewPCG(w.seed, 11)), true
	for _, a := range w.members {
		a.asyncWrites = false
		w.boot(a, false)
	}
	for range leaseSeconds * 1000 {
		w.step++
		w.advanceMillisecond()
	}
	return nil
}

func (w *world) advanceMillisecond() {
	w.nowMs++
	net := w.net
	w.net = nil
	for _, m := range net {
		switch a := w.members[m.To-1]; {
		case a.pausedUntil > w.nowMs, w.rng.IntN(2) == 0:
			w.net = append(w.net, m)
		case w.rng.IntN(100) > 0:
			a.r.SetTime(a.clock(w))
			w.deliver(m)
		}
	}
	for _, a := range w.members {
		if a.pausedUntil <= w.nowMs {
			w.advanceMember(a)
		}
	}
	l := w.leader()
	if l == nil || l.pausedUntil > w.nowMs {
		return
	}
	switch w.rng.IntN(1600) {
	case 0, 1, 2, 3:
		w.depose(l)
	case 4, 5:
		w.eventCounts["asleep"]++
		l.pausedUntil = w.nowMs + uint64(w.rng.IntN(2*leasePromiseMs))
		w.log("%d stands still", l.id)
	case 6, 7, 8, 9:
		clear(w.cut)
	case 10, 11:
		w.reconfigure()
	}
}

// advanceMember simulates one millisecond of activity on a member.
func (w *world) advanceMember(a *simMember) {
	before := a.r.time / leaseTickMs
	a.r.SetTime(a.clock(w))
	if a.r.time/leaseTickMs > before {
		a.r.Tick()
	}
	if a.install != nil {
		w.finishInstall(a)
	}
	w.completeSomeSaves(a)
	if a.r.State() == Leader {
		if w.rng.IntN(4) == 0 {
			w.propose(a)
		}
		if a.r.holdsLease() {
			w.eventCounts["lease"]++
			if l := w.leader(); l != a {
				w.fail("%d has a lease in term %d, %d leads term %d", a.id, a.r.Term(), l.id, l.r.Term())
			}
		} else {
			w.eventCounts["no lease"]++
		}
	}
	if a.r.State() == Leader || w.rng.IntN(20) == 0 {
		id := a.r.ReadByLease()
		a.reads[id] = w.highestCommit
	}
	w.drain(a)
}

// depose makes the other members believe that the given leader is gone, so that they try to elect a
// new one. Each follower has promised not to vote until the old leader's lease has ended. That
// promise is all that prevents a new leader from being elected while the old one still serves
// reads.
func (w *world) depose(l *simMember) {
	w.eventCounts["depose"]++
	transferred := w.rng.IntN(3) == 0 && l.r.Transfer(0) == nil
	if transferred {
		w.eventCounts["handed over"]++
	}
	w.log("depose against %d, hands over: %v", l.id, transferred)
	w.drain(l)
	w.net = slices.DeleteFunc(w.net, func(m Message) bool { return m.From == l.id && m.Kind != MsgTimeoutNow })
	for _, a := range w.members {
		if a == l {
			continue
		}
		w.cut[[2]ID{a.id, l.id}], w.cut[[2]ID{l.id, a.id}] = true, !transferred
		switch w.rng.IntN(3) {
		case 0:
			w.crash(a)
		case 1:
			a.r.LostPeer(l.id)
			w.drain(a)
		}
	}
}
