package raft

// timeoutRoundTrips is the number of round trips added to every timeout. A follower's read,
// a leadership transfer and a TCP retransmission each need two; the third is a margin.
const timeoutRoundTrips = 3

// SetRoundTrip sets the round-trip time to the farthest voter, which lengthens the timeouts
// derived from Config.ElectionTicks. Only liveness depends on it: members may have
// different values, and leases do not use it.
func (r *Raft) SetRoundTrip(ticks int) { r.roundTrip = max(ticks, 0) }

// ElectionTicks returns the effective election timeout.
func (r *Raft) ElectionTicks() int {
	if r.cfg.FixedElectionTimeout {
		return r.cfg.ElectionTicks
	}
	return r.responseTicks()
}

// responseTicks returns the timeout for a read or a leadership transfer.
func (r *Raft) responseTicks() int { return r.cfg.ElectionTicks + timeoutRoundTrips*r.roundTrip }

// yieldTo delays this member's own campaign after it has granted a pre-vote. Randomised
// timeouts prevent split votes only if they differ by more than the network latency.
// Without the delay, members that lose a distant leader at the same time would all win
// their pre-votes and then split the vote.
func (r *Raft) yieldTo(m *Message) {
	if r.roundTrip == 0 {
		return
	}
	sameLog := m.LogIndex == r.log.last() && m.LogTerm == r.log.lastTerm()
	switch {
	case r.state == Follower: // the vote request will arrive in one round trip
		r.timeout = max(r.timeout, r.elapsed+2*(r.roundTrip+1))
	case r.state == PreCandidate && (!sameLog || m.From < r.id):
		r.becomeFollower(r.term, 0)
	}
}
