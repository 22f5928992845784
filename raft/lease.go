package raft

// A lease (§6.4.1) lets the leader serve a read without a heartbeat round. Each heartbeat
// carries the leader's clock. By responding, a follower promises not to help elect another
// leader for Config.PromiseMs on its own clock. The leader relies on a majority's promises
// for Config.LeaseMs from the time it sent the heartbeat (scenario 72). Config documents
// the assumptions about clocks.
//
// A follower keeps its promise even if its connection to the leader breaks (scenario 83) or it sees a
// higher term, and after a restart it assumes that it made a promise. Only a leadership transfer
// overrides a promise. The lease is therefore void during a transfer, and for the rest of the term once
// MsgTimeoutNow has been sent, since that message may arrive at any time. A new leader has no lease
// (scenario 33) until it has committed an entry of its term.
//
// None of this depends on the election timeout: until its promise expires, a member neither
// campaigns nor grants a vote or pre-vote. A new leader needs a quorum, which includes a member
// that promised, or the old leader, which stops relying on the promises before it votes.

// SetTime sets the monotonic clock, in milliseconds since a point before the call to New.
// Read the clock after other inputs have arrived, and call SetTime before passing them in,
// so that a pause of the process is accounted for (scenario 32). Only leases use this
// clock; ticks are independent of it.
func (r *Raft) SetTime(ms uint64) { r.time = max(r.time, ms) }

// hasActivePromise reports whether this member has promised the leader not to help elect another
// one, and that promise has not yet expired.
func (r *Raft) hasActivePromise() bool { return r.time < r.promisedUntil }

// promise grants the leader a lease in response to a heartbeat with the given timestamp. It
// returns the timestamp to echo in the reply, or 0 if no lease was granted.
func (r *Raft) promise(sent uint64) uint64 {
	if sent == 0 || r.cfg.PromiseMs == 0 {
		return 0
	}
	r.promisedUntil = max(r.promisedUntil, r.time+r.cfg.PromiseMs)
	return sent
}

// recordPromise records the lease that a follower granted by echoing a heartbeat's timestamp.
func (r *Raft) recordPromise(p *progress, sent uint64) {
	if sent > r.time {
		r.alarm(AlarmMessage, p.id, "echoed a lease timestamp from the future: %d ms, now %d ms", sent, r.time)
		return
	}
	lease := r.cfg.LeaseMs
	if sent != 0 {
		p.leasedUntil = max(p.leasedUntil, sent+lease)
	}
}

// holdsLease reports whether this leader holds a lease, so that no other member can be leader.
func (r *Raft) holdsLease() bool {
	transferring := r.transferee != 0 || r.timeoutNowSent
	if r.state != Leader || r.cfg.LeaseMs == 0 || r.commit < r.termStart || transferring {
		return false
	}
	return r.time < r.quorumValue(^uint64(0), func(p *progress) uint64 { return p.leasedUntil })
}
