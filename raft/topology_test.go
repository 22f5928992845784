package raft

import (
	"slices"
	"testing"
)

// TestTopologies permanently cuts some of the network links between members, in one or both
// directions. In each case some member can still exchange messages with a majority, so the cluster
// must end up with a stable leader.
func TestTopologies(t *testing.T) {
	allLinksWork := func(ID, ID) bool { return true }
	star := func(hub ID, leaves ...ID) func(a, b ID) bool {
		return func(a, b ID) bool {
			return (a == hub && slices.Contains(leaves, b)) || (b == hub && slices.Contains(leaves, a))
		}
	}
	for _, c := range []struct {
		name           string
		voters         int
		initialLeader  ID                     // the leader before any link is cut
		linkWorks      func(from, to ID) bool // reports whether a link still works after the cut
		allowedLeaders []ID                   // one of these members must become the leader
	}{
		{"scenario 61: nothing is cut", 5, 2, allLinksWork, []ID{2}},
		{"scenario 62: a member hears all and is heard by nobody", 3, 3, func(from, _ ID) bool { return from != 1 }, []ID{2, 3}},
		{"scenario 62: a leader hears all and is heard by nobody", 3, 1, func(from, _ ID) bool { return from != 1 }, []ID{2, 3}},
		{"scenario 62: a leader is heard by all and hears nobody", 3, 1, func(_, to ID) bool { return to != 1 }, []ID{2, 3}},
		{"scenario 62: the leader is cut off from a follower that others reach", 3, 1,
			func(from, to ID) bool { return from+to != 1+3 }, []ID{1}},
		{"scenario 84: a star, and one of its points led", 5, 1, star(3, 1, 2, 4, 5), []ID{3}},
		{"scenario 84: a star of three and two others", 5, 5,
			func(a, b ID) bool { return star(3, 1, 2)(a, b) || a+b == 4+5 }, []ID{3}},
	} {
		t.Run(c.name, func(t *testing.T) {
			for seed := range uint64(20) {
				simulateTopology(t, seed, c.voters, c.initialLeader, c.linkWorks, c.allowedLeaders)
			}
		})
	}
}

// newFaultlessWorld returns a cluster with the given number of voters that has elected initialLeader.
func newFaultlessWorld(t *testing.T, seed uint64, voters int, initialLeader ID) *world {
	t.Helper()
	w := newWorld(seed)
	w.faults = false
	var config Configuration
	for i := range voters {
		config.Members = append(config.Members, Member{ID: ID(i + 1), Role: Voter})
	}
	w.members = nil
	for i := range voters {
		w.members = append(w.members, &simMember{id: ID(i + 1)})
	}
	clear(w.committed)
	clear(w.leaders)
	clear(w.entries)
	clear(w.prevTerm)
	w.highestCommit, w.net = 0, nil
	for _, a := range w.members {
		*a = simMember{id: a.id, bytes: map[Index][]byte{}, disk: diskImage{hs: HardState{Term: 1, Commit: 1}, entries: []Entry{Bootstrap(config)}}}
		w.boot(a, false)
	}
	w.members[initialLeader-1].r.campaign()
	w.runTicks(1)
	if l := w.leader(); l == nil || l.id != initialLeader {
		t.Fatalf("seed %d: %d does not lead at the start", seed, initialLeader)
	}
	return w
}

// simulateTopology simulates a cluster with the given number of voters, and elects initialLeader.
// It then permanently cuts every link for which linkWorks returns false. One of allowedLeaders must
// end up as the leader, and stay the leader.
func simulateTopology(t *testing.T, seed uint64, voters int, initialLeader ID, linkWorks func(from, to ID) bool, allowedLeaders []ID) {
	t.Helper()
	w := newFaultlessWorld(t, seed, voters, initialLeader)
	for _, a := range w.members {
		for _, b := range w.members {
			w.cut[[2]ID{a.id, b.id}] = !linkWorks(a.id, b.id)
		}
	}
	w.runTicks(300)
	l := w.leader()
	if l == nil || !slices.Contains(allowedLeaders, l.id) {
		t.Fatalf("seed %d: after 300 ticks the leader is not one of %v: %+v", seed, allowedLeaders, l)
	}
	term, commit := l.r.Term(), l.r.Commit()
	for range 10 {
		w.propose(l)
		w.runTicks(30)
	}
	if now := w.leader(); now != l || l.r.Term() != term {
		t.Errorf("seed %d: %d led term %d, now %d leads term %d", seed, l.id, term, now.id, now.r.Term())
	}
	if l.r.Commit() <= commit {
		t.Errorf("seed %d: leader %d commits nothing", seed, l.id)
	}
}

// runTicks advances the simulation by n ticks, and delivers all messages after each tick.
func (w *world) runTicks(n int) {
	for range n {
		for _, i := range w.rng.Perm(len(w.members)) {
			a := w.members[i]
			a.r.Tick()
			w.drain(a)
			for len(w.net) > 0 || slices.ContainsFunc(w.members, func(a *simMember) bool { return len(a.saves) > 0 }) {
				for _, a := range w.members {
					for len(a.saves) > 0 {
						w.completeSomeSaves(a)
					}
					a.r.Stored(a.durableLSN)
					w.drain(a)
				}
				if len(w.net) > 0 {
					m := w.net[0]
					w.net = w.net[1:]
					w.deliver(m)
				}
			}
		}
	}
}
