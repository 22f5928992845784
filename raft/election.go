package raft

import "slices"

// becomeFollower makes this member a follower. Moving to a higher term clears the vote.
func (r *Raft) becomeFollower(term Term, leader ID) {
	if term > r.term {
		r.setTerm(term, 0)
	}
	if r.state == Leader {
		r.dropLeadership()
	}
	if r.state != Follower {
		r.resetTimer()
	}
	if r.state != Follower || r.leader != leader {
		r.changed = true
	}
	if r.leader != leader {
		r.loseReads()
	}
	r.state, r.leader = Follower, leader
	r.votes = r.votes[:0]
}

// setTerm sets the term and vote. Later messages are not sent until both are durable
// (scenario 2).
func (r *Raft) setTerm(term Term, vote ID) {
	if term < r.term || (term == r.term && r.vote != 0 && r.vote != vote) {
		r.invariant("cannot change to term %d and vote %v from term %d and vote %v", term, vote, r.term, r.vote)
	}
	r.changed = r.changed || term != r.term
	r.term, r.vote = term, vote
	r.termLSN = r.lsn + 1
}

func (r *Raft) dropLeadership() {
	r.loseReads()
	r.progress = nil
	r.uncommitted = 0 // the count starts from zero each time this member becomes leader (scenario 24)
	r.transferee = 0
}

func (r *Raft) resetTimer() {
	r.elapsed = 0
	r.timeout = r.ElectionTicks() + r.rand.below(r.ElectionTicks())
}

// acceptLeader records the sender of m as leader of the current term and resets the
// election timer. It returns false if the term already has a different leader.
func (r *Raft) acceptLeader(m *Message) bool {
	if r.state == Leader || (r.leader != 0 && r.leader != m.From) {
		r.alarm(AlarmSecondLeader, m.From, "sent %v as leader of term %d, which already has a leader", m.Kind, r.term) // see scenario 12 in raft/testdata/README.md
		return false
	}
	if r.state != Follower || r.leader == 0 {
		r.becomeFollower(r.term, m.From)
	}
	r.resetTimer()
	return true
}

// ignoresCandidates reports whether this member believes that a leader is alive, or has
// promised not to help elect another (§4.2.3, scenario 7).
func (r *Raft) ignoresCandidates() bool {
	return r.state == Leader || r.hasActivePromise() || (r.leader != 0 && r.elapsed < r.ElectionTicks())
}

// mayCampaign reports whether this member may start an election. It must be a voter, must
// not be installing a snapshot, and must not have lost acknowledged entries (scenario 56).
//
// A voter whose removal is not yet committed may still campaign, without counting its own
// vote: it may be the only member whose log is long enough to win (§4.2.2).
func (r *Raft) mayCampaign() bool {
	voter := r.config().isVoter(r.id) || r.configBefore(r.commit).isVoter(r.id)
	return voter && !r.Untrusted() && !r.incoming.complete
}

// tickElection advances the election timer of a non-leader.
func (r *Raft) tickElection() {
	r.elapsed++
	if r.elapsed < r.timeout+r.deferTicks() || r.hasActivePromise() {
		return
	}
	if r.mayCampaign() {
		r.campaign()
		return
	}
	if r.leader != 0 || r.state != Follower {
		r.becomeFollower(r.term, 0)
	}
	r.resetTimer()
}

// LostPeer reports that the connection to a member has broken. If that member was the
// leader, this member starts a pre-vote after a short random delay, to check whether the
// others have lost the leader too (scenario 83). If this member is the leader, it probes
// the peer again, since messages in flight may have been lost. A leader steps down if it keeps
// losing its connections to a majority before they deliver its entries.
func (r *Raft) LostPeer(id ID) {
	if r.state == Leader {
		if p := r.progressOf(id); p != nil && id != r.id {
			r.handleLostFollower(p)
		}
		return
	}
	if id == 0 || id != r.leader {
		return
	}
	r.becomeFollower(r.term, 0)
	r.resetTimer()
	r.timeout = 1 + r.rand.below(max(r.cfg.ElectionTicks/4, 2))
}

func (r *Raft) handleLostFollower(p *progress) {
	r.noteLoss(p)
	switch p.state {
	case replicating:
		p.becomeProbe(p.match + 1)
	case snapshotting:
		r.rewindTransfer(p)
	}
	r.dirty = true
}

// campaign starts a pre-vote, which checks whether this member could win an election
// without disrupting the others with a new term (§9.6).
func (r *Raft) campaign() {
	if r.config().config.OnlyVoter(r.id) {
		r.becomeCandidate(false)
		return
	}
	r.becomeFollower(r.term, 0)
	r.state, r.changed = PreCandidate, true
	r.resetTimer()
	r.recordVote(r.id, true)
	r.askVoters(Message{Kind: MsgPreVote, Term: r.term + 1})
	r.countVotes() // this member may be the only voter in both halves of a joint configuration
}

// becomeCandidate starts a new term. The member's own vote counts once it is durable.
func (r *Raft) becomeCandidate(transfer bool) {
	r.becomeFollower(r.term, 0)
	r.setTerm(r.term+1, r.id)
	r.state, r.changed = Candidate, true
	r.resetTimer()
	r.askVoters(Message{Kind: MsgVote, Term: r.term, Transfer: transfer})
}

// askVoters sends a vote request to every other voter. The request is not sent until the
// term and log position that it advertises are durable. Otherwise the candidate could
// crash, campaign again in the same term with a shorter log, and count the old votes.
func (r *Raft) askVoters(m Message) {
	m.LogIndex, m.LogTerm = r.log.last(), r.log.lastTerm()
	m.After = r.savedBy(m.LogIndex)
	for _, id := range r.config().electors {
		if id != r.id {
			m.To = id
			r.send(m)
		}
	}
}

type vote struct {
	id      ID
	granted bool
}

// recordVote records a voter's first response and ignores later ones.
func (r *Raft) recordVote(id ID, granted bool) {
	if !slices.ContainsFunc(r.votes, func(v vote) bool { return v.id == id }) {
		r.votes = append(r.votes, vote{id, granted})
	}
}

// countVotes changes state once the election is won or lost. In a joint configuration,
// winning requires a majority of both halves (§4.3).
func (r *Raft) countVotes() {
	won, lost := true, false
	for _, half := range r.config().halves {
		yes, no := 0, 0
		for _, v := range r.votes {
			if !slices.Contains(half, v.id) {
				continue
			} else if v.granted {
				yes++
			} else {
				no++
			}
		}
		won = won && yes > len(half)/2
		lost = lost || len(half)-no <= len(half)/2
	}
	switch {
	case won && r.state == PreCandidate:
		r.becomeCandidate(false)
	case won:
		r.becomeLeader()
	case lost:
		r.becomeFollower(r.term, 0)
	}
}

// handleVote responds to a vote or pre-vote request.
//
// It ignores the local configuration, because the candidate's may be newer. A member with
// an empty log, or a learner that is unaware of its promotion, must be able to vote;
// otherwise elections could fail forever (scenario 74). This is safe because each member
// casts one durable vote per term, and a candidate counts only the voters in its own
// configuration.
func (r *Raft) handleVote(m *Message) {
	last, lastTerm := r.log.last(), r.log.lastTerm()
	upToDate := m.LogTerm > lastTerm || (m.LogTerm == lastTerm && m.LogIndex >= last) // election restriction (§3.6.1)
	if m.Kind == MsgPreVote {
		grant := upToDate && m.Term > r.term && !r.ignoresCandidates() && !r.Untrusted()
		reply := Message{Kind: MsgPreVoteReply, To: m.From, Term: m.Term, Reject: !grant}
		if !grant {
			reply.Term = r.term
		} else {
			r.yieldTo(m)
		}
		r.send(reply)
		return
	}
	voteFree := r.vote == m.From || (r.vote == 0 && r.leader == 0)
	eligible := upToDate && m.Term == r.term && voteFree
	grant := eligible && !r.Untrusted() &&
		(m.Transfer || !r.hasActivePromise()) // a lease granted to the old leader still applies in a higher term
	if grant {
		if r.vote == 0 {
			r.setTerm(r.term, m.From)
		}
		r.resetTimer()
	}
	r.send(Message{Kind: MsgVoteReply, To: m.From, Term: r.term, Reject: !grant})
}

// handlePreVoteReply counts a pre-vote. A granted pre-vote carries the term that the
// candidate requested, and a rejection carries the voter's current term.
func (r *Raft) handlePreVoteReply(m *Message) {
	if r.state != PreCandidate || (!m.Reject && m.Term != r.term+1) || !r.config().isVoter(m.From) {
		return
	}
	r.recordVote(m.From, !m.Reject)
	r.countVotes()
}

func (r *Raft) handleVoteReply(m *Message) {
	if r.state != Candidate || !r.config().isVoter(m.From) {
		return // only voters are counted (scenario 9)
	}
	r.recordVote(m.From, !m.Reject)
	r.countVotes()
}

// countOwnVoteIfDurable counts a candidate's own vote once it is durable.
func (r *Raft) countOwnVoteIfDurable() {
	if r.state == Candidate && r.stored >= r.termLSN && r.config().isVoter(r.id) {
		r.recordVote(r.id, true)
		r.countVotes()
	}
}

// becomeLeader makes this member the leader and appends a no-op entry. Until that entry is
// committed, the leader cannot commit entries of earlier terms or serve reads (§6.4).
func (r *Raft) becomeLeader() {
	r.state = Leader
	r.leader = r.id
	r.changed = true
	r.votes = r.votes[:0]
	r.round = 1
	r.sinceHeartbeat = 0
	r.transferee = 0
	r.timeoutNowSent = false
	r.heartbeatDue = true
	r.uncommitted = r.log.bytesAfter(r.commit, ^uint64(0)>>1)
	r.progress = nil
	r.syncProgress()
	r.dropIncoming() // nobody will send the rest
	r.termStart = r.log.last() + 1
	r.appendOwn(EntryNoop, nil, 1)
}

// tickLeader checks for a quorum, times out a leadership transfer, schedules heartbeats and
// probes unresponsive followers.
func (r *Raft) tickLeader() {
	if !r.checkQuorum() {
		return
	}
	r.cancelRefetchIfAlone()
	if r.transferee != 0 {
		if r.transferTicks++; r.transferTicks >= r.responseTicks() {
			r.note("leadership transfer to %v timed out", r.transferee)
			r.transferee, r.changed = 0, true
		}
	}
	r.commitDue = true
	r.sinceHeartbeat++
	if r.sinceHeartbeat >= r.cfg.HeartbeatTicks {
		r.sinceHeartbeat, r.heartbeatDue = 0, true
		if p := r.progressOf(r.transferee); p != nil {
			r.transferIfReady(p) // the previous MsgTimeoutNow may have been lost
		}
	}
	for _, p := range r.progress {
		if p.id != r.id {
			r.tickProgress(p)
		}
	}
	r.dirty = true
}

// alive reports whether a member has responded within an election timeout.
func (r *Raft) alive(p *progress) bool {
	return p.id == r.id || r.now-p.heardAt < uint64(r.ElectionTicks())
}

// quorumValue returns the highest value that a majority of the voters has reached. A joint
// configuration requires a majority of both the old and the new voters. The first argument
// is this member's value, and the callback returns another member's.
func (r *Raft) quorumValue(own uint64, of func(*progress) uint64) uint64 {
	lowest := ^uint64(0)
	for _, half := range r.config().halves {
		v := r.scratch[:0]
		for _, id := range half {
			if id == r.id {
				v = append(v, own)
			} else {
				v = append(v, of(r.progressOf(id)))
			}
		}
		slices.Sort(v)
		r.scratch = v
		lowest = min(lowest, v[(len(v)-1)/2])
	}
	return lowest
}

// Transfer transfers leadership to the given voter, or to the most up-to-date live voter if
// the ID is 0. The leader brings the target's log up to date and then instructs it to
// campaign. Proposals are rejected during the transfer, which is abandoned after an
// election timeout (§3.10).
func (r *Raft) Transfer(to ID) error {
	if r.state != Leader {
		return ErrNotLeader
	}
	p := r.progressOf(to)
	if to == 0 {
		if r.transferee != 0 {
			return nil
		}
		p = r.mostUpToDateVoter()
	}
	if p == nil || p.id == r.id || !p.voter || !r.alive(p) {
		return ErrBadTarget
	}
	if r.transferee == p.id {
		return nil
	}
	r.transferee = p.id
	r.transferTicks = 0
	r.changed = true
	r.transferIfReady(p)
	return nil
}

// mostUpToDateVoter returns the most up-to-date live voter other than the leader, or nil.
func (r *Raft) mostUpToDateVoter() (best *progress) {
	for _, id := range r.config().voters {
		if p := r.progressOf(id); id != r.id && r.alive(p) && (best == nil || p.match > best.match) {
			best = p
		}
	}
	return best
}

// transferIfReady sends MsgTimeoutNow if p is the transfer target and has the whole log.
func (r *Raft) transferIfReady(p *progress) {
	if r.transferee == p.id && p.match == r.log.last() {
		r.timeoutNowSent = true
		r.send(Message{Kind: MsgTimeoutNow, To: p.id, Term: r.term})
	}
}

func (r *Raft) handleTimeoutNow(m *Message) {
	if m.From != r.leader || !r.mayCampaign() {
		return
	}
	r.becomeCandidate(true)
}
