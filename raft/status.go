package raft

// Status describes a member's current state, for display and metrics.
type Status struct {
	State      State
	Term       Term
	Vote       ID
	Leader     ID // 0 if unknown
	Commit     Index
	Applied    Index
	FirstIndex Index // first index held in memory
	LastIndex  Index
	LogBytes   uint64
	Config     Configuration
	Untrusted  bool // see Initial.Untrusted
	Elapsed    int  // ticks since the election timer was reset; it fires at Timeout, and is unused on a leader
	Timeout    int
	Followers  []FollowerStatus
}

// FollowerStatus is the leader's view of another member.
type FollowerStatus struct {
	ID          ID
	State       string // "probe", "replicate" or "snapshot"
	Match, Next Index
	Inflight    int
	Alive       bool // responded within an election timeout
}

// Status returns the current status. Unlike State, Term, Leader and Commit, it allocates.
func (r *Raft) Status() Status {
	s := Status{State: r.state, Term: r.term, Vote: r.vote, Leader: r.leader, Commit: r.commit, Applied: r.applied,
		FirstIndex: r.log.base + 1, LastIndex: r.log.last(), LogBytes: r.log.bytes, Config: r.config().config, Untrusted: r.Untrusted(),
		Elapsed: r.elapsed, Timeout: r.timeout}
	for _, p := range r.progress {
		if p.id != r.id {
			s.Followers = append(s.Followers, FollowerStatus{p.id, p.state.String(), p.match, p.next, len(p.inflight), r.alive(p)})
		}
	}
	return s
}

// State returns this member's current state.
func (r *Raft) State() State { return r.state }

// Term returns the current term.
func (r *Raft) Term() Term { return r.term }

// Leader returns the leader of the current term, or 0 if it is unknown.
func (r *Raft) Leader() ID { return r.leader }

// Commit returns the highest index known to be committed.
func (r *Raft) Commit() Index { return r.commit }

// EntriesAfter returns the log entries after index i, committed or not. The caller must not
// modify them.
func (r *Raft) EntriesAfter(i Index) []Entry { return r.log.after(i) }

// Contradicted reports whether a leader's log conflicts with this member's committed entries. That
// leader's read indexes say nothing about this member's state, so reads are lost. The condition ends
// when the commit index advances, which requires a leader whose log matches, or a snapshot that
// replaces this member's log.
func (r *Raft) Contradicted() bool { return r.contradicted != 0 && r.contradicted == r.commit }

// Untrusted reports whether this member abstains from elections; see Initial.Untrusted.
func (r *Raft) Untrusted() bool { return r.distrust.active }

// UncommittedBytes returns the approximate size of a leader's uncommitted entries. It is 0
// on other members.
func (r *Raft) UncommittedBytes() uint64 { return r.uncommitted }

// LogBytes returns the approximate size of the entries held in memory.
func (r *Raft) LogBytes() uint64 { return r.log.bytes }

// Configuration returns the active configuration, committed or not. The caller must not
// modify it.
func (r *Raft) Configuration() Configuration { return r.config().config }

// ConfigAt returns the configuration and term at index i, for use in a SnapshotMeta. It
// returns false if i has been compacted or is not the last index of an entry.
func (r *Raft) ConfigAt(i Index) (Configuration, Term, bool) {
	t, ok := r.log.term(i)
	if !ok || i < r.configs[0].index {
		return Configuration{}, 0, false
	}
	return r.configBefore(i).config, t, true
}
