package raft

// distrust is the state of a member that may have lost acknowledged entries
// (Initial.Untrusted, scenarios 56 and 69).
type distrust struct {
	active bool
	// term is the term in which the loss of entries was noticed. Leaders of later terms
	// cannot have received acknowledgements of the lost entries.
	term Term
	// stream is the last replication stream in which the leader may have received
	// acknowledgements of the lost entries. It applies only to the term in which the loss
	// was noticed.
	stream uint64
	// renewed means that the leader has started a new replication stream.
	renewed bool
	// goal is the index that this member must reach to be trusted again: the leader's
	// commit index when the new stream began. It is valid only if the known field is set.
	goal  Index
	known bool
	// The of field is the term of the leader that set the goal. Each new leader sets a new
	// goal, since the old one may never be reached.
	of Term
}

// refuseWhileUntrusted reports whether a message from the leader must be ignored. An
// untrusted member rejects them all until the leader starts a new replication stream.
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
// its log (scenario 69). Entries can be lost only across a restart, so the claim is false
// if the leader's term began after this member started.
func (r *Raft) lostLog(m *Message) {
	if m.Term > r.startTerm {
		r.alarm(AlarmMessage, m.From, "claims that index %d was acknowledged, but the log ends at %d", max(m.LogIndex, m.Commit), r.log.last())
		return
	}
	r.note("entries were lost: the log ends at %d, but leader %v has an acknowledgement for %d", r.log.last(), m.From, max(m.LogIndex, m.Commit))
	r.distrust = distrust{active: true, term: r.term}
	r.refuseWhileUntrusted(m)
}

// regainTrust makes the member trusted again once it has durably stored every entry that it
// may have helped to commit. Reaching the leader's commit index is not enough, because a
// new leader does not know how far its predecessor committed. An entry of the current term
// must be committed too, since it follows all entries committed in earlier terms.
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
