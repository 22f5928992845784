package raft

// A follower may answer every heartbeat and still receive no entries, for example on a path that drops
// large packets. Only the caller can tell such a connection from a slow one, since one entry may take
// minutes to arrive. The caller replaces the connection and calls LostPeer. If the new connection is
// also lost before it has delivered the outstanding entries, the follower has stalled, and does not
// count towards the leader's quorum until it makes progress (scenario 85).

const (
	// A leader that stepped down because of a stall probably has the longest log, so it could win
	// the next election and stall again. For deferTimeouts election timeouts, it therefore campaigns
	// later than the others; see deferTicks.
	deferTimeouts   = 100
	deferByTimeouts = 6
)

// stall records the connections to a follower that were lost with entries outstanding.
type stall struct {
	end     Index  // the leader's last index at the first such loss
	lostAt  uint64 // the tick of that loss
	overdue bool   // at that loss, the follower was responding, but had accepted no entry for an election timeout
	active  bool   // another connection has been lost since then, and the follower has made no progress
}

// noteLoss records a lost connection to a follower. Losses within one election timeout count as
// one, because the caller may report each of several connections.
func (r *Raft) noteLoss(p *progress) {
	s := &p.stall
	if p.match >= s.end {
		*s = stall{end: r.log.last(), lostAt: r.now, overdue: r.alive(p) && p.stalledTicks >= r.ElectionTicks()}
	} else if r.now-s.lostAt >= uint64(r.ElectionTicks()) {
		s.active = true
	}
	// The followers have lost these connections too, and may elect another leader before this leader has
	// tried new connections.
	if !r.hasQuorum(func(p *progress) bool { return !p.stall.overdue || p.match >= p.stall.end }) {
		r.noteStalled()
	}
}

func (r *Raft) noteStalled() { r.deferUntil = r.now + uint64(deferTimeouts*r.ElectionTicks()) }

// hasQuorum reports whether the leader and the followers that satisfy a condition are a quorum.
func (r *Raft) hasQuorum(counts func(*progress) bool) bool {
	return r.quorumValue(1, func(p *progress) uint64 {
		if counts(p) {
			return 1
		}
		return 0
	}) == 1
}

// checkQuorum makes a leader that cannot commit step down, so that clients do not wait for it
// (scenario 6). It reports whether this member is still the leader.
func (r *Raft) checkQuorum() bool {
	if r.hasQuorum(func(p *progress) bool { return r.alive(p) && !p.stall.active }) {
		return true
	}
	if r.hasQuorum(r.alive) {
		r.note("the entries of leader %v of term %d do not reach the majority; stepping down", r.id, r.term)
		r.noteStalled()
	} else {
		r.note("leader %v of term %d lost contact with the majority; stepping down", r.id, r.term)
	}
	r.becomeFollower(r.term, 0)
	return false
}

// Stalled reports whether this member was recently a leader whose entries did not reach a quorum,
// although its heartbeats did. It is then a poor target for Transfer.
func (r *Raft) Stalled() bool { return r.now < r.deferUntil }

// deferTicks returns how much later than usual this member campaigns. The delay is wasted if only this
// member can be elected, so it is no longer than the other members need to hold an election.
func (r *Raft) deferTicks() int {
	switch {
	case !r.Stalled():
		return 0
	case r.cfg.FixedElectionTimeout:
		return r.ElectionTicks()
	}
	// The others' timeouts may be much longer, since each member measures its own round trips.
	return max(r.ElectionTicks(), deferByTimeouts*r.cfg.ElectionTicks)
}
