package raft

// pendingRead is a linearizable read whose index (see Raft.Read) is not yet confirmed.
type pendingRead struct {
	id    ReadID
	from  ID     // the requesting member, or 0 for a local read
	round uint64 // on a leader: the heartbeat round that confirms the read, or 0 if not yet begun
	index Index  // leader: the commit index when the round began
	since uint64 // tick at which the read arrived
	lease bool   // may be served under the leader's lease
}

// Read requests the index that a linearizable read must wait for (§6.4). The result appears
// in Output.Reads or Output.LostReads. A leader confirms its leadership with a round of
// heartbeats, which serves all reads that arrived before the round began (scenario 30). A
// follower forwards the request to the leader.
//
// Every Read gets a new ID and a fresh index: the response to an earlier request never
// serves a later one (scenario 71).
func (r *Raft) Read() ReadID { return r.read(false) }

// ReadByLease is like Read, but a leader that holds a lease responds immediately. It relies
// on the clock assumptions described at Config.PromiseMs.
func (r *Raft) ReadByLease() ReadID { return r.read(true) }

func (r *Raft) read(lease bool) ReadID {
	r.lastRead++
	id := r.lastRead
	if lease && r.holdsLease() {
		r.readStates = append(r.readStates, ReadState{id, r.commit})
		return id
	}
	if len(r.reads) >= readsMax || r.leader == 0 {
		r.lostReads = append(r.lostReads, id)
		return id
	}
	r.reads = append(r.reads, pendingRead{id: id, since: r.now, lease: lease})
	r.dirty = true
	return id
}

// beginRound starts a heartbeat round for the waiting reads and assigns them the current
// commit index. No round starts until the leader has committed an entry of its term,
// because until then it does not know the true commit index (scenario 16).
func (r *Raft) beginRound() {
	if r.commit < r.termStart {
		return
	}
	k := len(r.reads)
	for k > 0 && r.reads[k-1].round == 0 {
		k--
	}
	if k == len(r.reads) {
		return
	}
	r.round++
	for i := range r.reads[k:] {
		r.reads[k+i].round, r.reads[k+i].index = r.round, r.commit
	}
	r.confirmReads()
}

// confirmReads completes each read once a majority has acknowledged its heartbeat round.
func (r *Raft) confirmReads() {
	if len(r.reads) == 0 {
		return
	}
	q := r.quorumValue(r.round, func(p *progress) uint64 { return p.roundAcked })
	n := 0
	for n < len(r.reads) && r.reads[n].round != 0 && r.reads[n].round <= q {
		p := &r.reads[n]
		if p.from == 0 {
			r.readStates = append(r.readStates, ReadState{p.id, p.index})
		} else {
			r.answerRead(Message{To: p.from, Round: uint64(p.id), LogIndex: p.index})
		}
		n++
	}
	r.reads = r.reads[:copy(r.reads, r.reads[n:])]
}

// answerRead sends a member the index that its read must wait for.
func (r *Raft) answerRead(m Message) {
	m.Kind, m.Term = MsgReadReply, r.term
	r.send(m)
	if p := r.progressOf(m.To); p != nil {
		p.urgentCommit, r.dirty = max(p.urgentCommit, m.LogIndex), true
		// Announce the commit index with an append if possible. A heartbeat can commit only
		// entries that the member has already acknowledged, and waiting for that would cost
		// another round trip.
		if p.streaming(r.log.base) && max(p.match, p.commitSent) < min(m.LogIndex, p.next-1) {
			r.sendAppend(p, nil)
		}
	}
}

// askLeader sends the leader one request for all reads since the previous request. The
// request allows a lease only if all of those reads do.
func (r *Raft) askLeader() {
	n := len(r.reads)
	if r.leader == 0 || n == 0 || r.reads[n-1].id <= r.lastForwarded {
		return
	}
	lease := true
	for k := n; k > 0 && r.reads[k-1].id > r.lastForwarded; k-- {
		lease = lease && r.reads[k-1].lease
	}
	r.lastForwarded = r.reads[n-1].id
	r.send(Message{Kind: MsgRead, To: r.leader, Term: r.term, Round: uint64(r.lastForwarded), Lease: lease})
}

func (r *Raft) handleRead(m *Message) {
	if r.state != Leader || len(r.reads) >= readsMax {
		r.send(Message{Kind: MsgReadReply, To: m.From, Term: r.term, Round: m.Round, Reject: true})
		return
	}
	if m.Lease && r.holdsLease() {
		r.answerRead(Message{To: m.From, Round: m.Round, LogIndex: r.commit, Lease: true})
		return
	}
	if r.formsQuorumWith(m.From) {
		r.answerRead(Message{To: m.From, Round: m.Round, LogIndex: r.commit})
		return
	}
	r.reads = append(r.reads, pendingRead{id: ReadID(m.Round), from: m.From, since: r.now})
	r.dirty = true
}

// formsQuorumWith reports whether a member's read request makes a heartbeat round unnecessary.
// The request was sent in this term after the read began, so it proves what a heartbeat
// reply would: the member had not yet voted in a later term. With three voters, the member
// and the leader form a majority.
func (r *Raft) formsQuorumWith(asker ID) bool {
	return r.commit >= r.termStart && r.config().config.Majority(func(id ID) bool { return id == r.id || id == asker })
}

// handleReadReply completes all reads up to the ID in the reply, since they began before
// the request was sent. A lease-based reply completes only the reads that allow leases.
func (r *Raft) handleReadReply(m *Message) {
	if r.state != Follower || m.From != r.leader || ReadID(m.Round) > r.lastForwarded {
		return
	}
	open := r.reads[:0]
	for _, p := range r.reads {
		switch {
		case p.id > ReadID(m.Round), m.Lease && !p.lease:
			open = append(open, p)
		case m.Reject, r.Contradicted():
			r.lostReads = append(r.lostReads, p.id)
		default:
			r.readStates = append(r.readStates, ReadState{p.id, m.LogIndex})
		}
	}
	r.reads = open
}

// tickReads times out pending reads. On a follower, these are reads to which the leader has
// not responded. On a leader, they are reads whose heartbeat round could not begin, because
// the term's first entry is taking too long to commit.
func (r *Raft) tickReads() {
	n := 0
	for n < len(r.reads) && r.reads[n].round == 0 && r.now-r.reads[n].since >= uint64(r.responseTicks()) {
		n++
	}
	r.giveUpReads(n)
}

// loseReads fails all pending reads after a change of leader.
func (r *Raft) loseReads() {
	r.giveUpReads(len(r.reads))
	r.lastForwarded = r.lastRead
}

// giveUpReads fails the oldest n reads. Followers are not notified; they time out by
// themselves.
func (r *Raft) giveUpReads(n int) {
	for _, p := range r.reads[:n] {
		if p.from == 0 {
			r.lostReads = append(r.lostReads, p.id)
		}
	}
	r.reads = r.reads[:copy(r.reads, r.reads[n:])]
}
