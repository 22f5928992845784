package raft

// distrust is the state of a member that may have lost acknowledged entries
// (Initial.Untrusted, scenarios 56 and 69).
type distrust struct {
	active bool
	// term is the term in which the loss was noticed. Leaders of later terms cannot have
	// received the lost acknowledgements.
	term Term
	// stream is the last replication stream in that term for which the leader may still
	// hold acknowledgements of the lost entries.
	stream uint64
	// renewed means that the leader has started a new replication stream.
	renewed bool
	// goal is the index that this member must reach to be trusted again: the leader's
	// commit index when the new stream started. It is valid only if known is set.
	goal  Index
	known bool
	// of is the term of the leader that set goal. Each new leader sets it again, since the
	// old goal may never be reached.
	of Term
}

// refuseWhileUntrusted reports whether a leader's message must be ignored. An untrusted
// member rejects all of them until the leader starts a new stream.
func (r *Raft) refuseWhileUntrusted(m *Message) bool {
	d := &r.distrust
	if !d.active {
		return false
	}
	if !d.renewed {
		if m.Term > d.term || d.stream != 0 && m.Stream > d.stream {
			d.renewed = true
		} else {
			d.stream = max(d.stream, m.Stream)
			r.send(Message{Kind: MsgHeartbeatReply, To: m.From, Term: r.term, Stream: m.Stream, LogIndex: r.log.last(), Reject: true})
			return true
		}
	}
	if m.Kind == MsgAppend && (!d.known || m.Term > d.of) {
		d.known, d.goal, d.of = true, m.Commit, m.Term
	}
	return m.Term == d.term && m.Stream <= d.stream
}

// lostLog handles a leader's claim that this member acknowledged entries beyond the end of
// its log (scenario 69). They can only have been lost before this member started, so a
// leader of a later term that makes this claim is faulty.
func (r *Raft) lostLog(m *Message) {
	if m.Term > r.startTerm {
		r.alarm(AlarmMessage, m.From, "claims that index %d was acknowledged, but the log ends at %d", max(m.LogIndex, m.Commit), r.log.last())
		return
	}
	r.note("entries were lost: the log ends at %d, but leader %v has an acknowledgement for %d", r.log.last(), m.From, max(m.LogIndex, m.Commit))
	r.distrust = distrust{active: true, term: r.term}
	r.refuseWhileUntrusted(m)
}

// regainTrust makes the member trusted again once every entry that it may have helped to
// commit is durable here. Reaching the leader's commit index is not enough, because a new
// leader does not know how far its predecessor committed. Those entries all precede the
// leader's first one, so an entry of the current term must be committed too.
func (r *Raft) regainTrust() {
	d := &r.distrust
	if !d.active || !d.known || r.commit < d.goal || r.durable < r.commit {
		return
	}
	if t, ok := r.log.term(r.commit); ok && t == r.term {
		r.note("caught up to index %d; taking part in elections again", r.commit)
		r.distrust = distrust{}
		r.changed = true
	}
}
