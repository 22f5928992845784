package main

import (
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// Some bugs show only if a fault comes at one particular moment, which random faults hit once in
// thousands of seeds. The faults in this file wait for such moments. Those aimed at leases are in
// lease.go.

// sentVote records that the member has voted, and may cut its power as soon as the vote has left.
func (m *member) sentVote(term raft.Term, candidate raft.ID) {
	w := m.w
	if term <= m.lastVote.term {
		return
	}
	m.lastVote = ballot{term, candidate}
	if w.chance(w.profile.VoteCrash/float64(w.calm)) && m.mayLosePower() {
		m.After(0, func() {
			w.stats.CrashedAfterVote++
			m.soon = true // restart while the same election is still running
			m.powerFailure("just after it voted")
		})
	}
}

// A ballot is a vote that a member has sent.
type ballot struct {
	term      raft.Term
	candidate raft.ID
}

// checkVoteKept checks that a member that has restarted can't vote again in the term of its last vote.
func (m *member) checkVoteKept(stored raft.HardState) {
	if v := m.lastVote; stored.Term < v.term || (stored.Term == v.term && stored.Vote != v.candidate) {
		m.w.fail(voteKept, "%v voted for %d in term %d, but starts in term %d with vote %d", m, v.candidate, v.term, stored.Term, stored.Vote)
	}
}

// deposeTime is how long deposePair gives the other members to acknowledge a call.
const deposeTime = 4 * time.Second

// deposePair partitions the leader and one other member from the rest, and pauses the two until the
// rest have acknowledged a call under a new leader. They resume without having noticed anything, and
// clients read through both.
func (w *world) deposePair() {
	l, partner := w.leader(), w.anyMember()
	if l == nil || partner == l || !partner.up || !w.history.deployed {
		return
	}
	pair := []*member{l, partner}
	if !l.Configuration().Majority(func(id raft.ID) bool { return id != l.id && id != partner.id }) {
		return
	}
	w.log("%v and %v are cut off and stand still until they are deposed", l, partner)
	w.reportPeerLost(l, partner)
	c, end := &client{w: w, once: true}, w.Now+deposeTime
	var calls []*op
	var step func()
	step = func() {
		if !w.faults {
			return
		}
		if deposed := slices.ContainsFunc(calls, func(o *op) bool { return o.outcome == happened }); deposed || w.Now >= end {
			w.stats.DeposedPairs++
			for _, m := range pair {
				c.ask(&op{kind: opCounter, mode: pick(w.rng, wire.Linearizable, wire.Lease)}, m)
			}
			w.After(trapReadEvery+w.profile.RoundTrip+4*w.profile.DelayMax, w.net.heal)
			return
		}
		w.net.cutOff(pair) // again, since the end of another partition heals all links
		for _, m := range pair {
			if m.up {
				m.PausedTo = max(m.PausedTo, w.Now+trapReadEvery+time.Millisecond)
			}
		}
		if next := w.leader(); next != nil && !slices.Contains(pair, next) {
			calls = append(calls, &op{kind: opInc})
			c.ask(calls[len(calls)-1], next)
		}
		w.After(trapReadEvery, step)
	}
	step()
}

// A transfer holds the frames of the last snapshot that a member has received.
type transfer struct {
	from   raft.ID
	frames [][]byte
}

// receivedChunk keeps a copy of a snapshot chunk for maybeEchoTransfer.
func (m *member) receivedChunk(from raft.ID, c *raft.SnapshotChunk, frame []byte) {
	if c.Length == 0 {
		return
	}
	if c.Offset == 0 || from != m.transfer.from {
		m.transfer = transfer{from: from}
	}
	m.transfer.frames = append(m.transfer.frames, frame)
}

// maybeEchoTransfer may deliver a snapshot a second time, once the member has installed it and
// applied later entries, as if the network had doubled and delayed all its chunks. A wide-area
// network doubles nothing.
func (m *member) maybeEchoTransfer() {
	w, t := m.w, m.transfer
	m.transfer = transfer{}
	if w.profile.wide() || !w.chance(w.profile.EchoSnapshots) {
		return
	}
	w.After(w.between(50*time.Millisecond, time.Second), func() {
		w.stats.EchoedTransfers++
		w.log("network: %v receives the last snapshot again", m)
		for _, frame := range t.frames {
			w.net.arrive(t.from, m, slices.Clone(frame))
		}
	})
}
