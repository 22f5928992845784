package raft

// A caller may find that its state is corrupt although its log is intact, because of faulty
// memory or a bug in applying entries. It then needs only another member's state. Its vote,
// log and acknowledgements remain valid, so refetching is separate from replication. The
// follower puts the lowest acceptable snapshot index in its heartbeat replies, and the
// leader sends a snapshot alongside the appends. The follower installs it even though its
// entries are already committed, and delivers the later entries again.

// Refetch requests a snapshot that covers all entries delivered so far, to replace a
// corrupt state. The request stays in effect across leader changes. Until a snapshot is
// installed, Compact is ignored, and this member sends no snapshots because they would
// spread the corruption. The caller must not start or finish writing a snapshot in the
// meantime: on disk, a newer snapshot of the corrupt state would take precedence over the
// correct one.
//
// After SnapshotInstalled, the entries after the snapshot appear in Committed again.
func (r *Raft) Refetch() {
	if r.refetch == 0 {
		r.refetch = max(r.delivered, 1)
	}
}

// Refetching reports whether a Refetch is in progress.
func (r *Raft) Refetching() bool { return r.refetch != 0 }

// Handed returns the last index delivered in Committed or covered by an installed snapshot.
func (r *Raft) Handed() Index { return r.delivered }

// SnapshotWanted returns the index that this leader's next snapshot must reach to satisfy
// its followers' Refetch requests, or 0 if no new snapshot is needed.
func (r *Raft) SnapshotWanted() Index {
	var i Index
	if r.state != Leader || r.refetch != 0 {
		return 0
	}
	for _, p := range r.progress {
		if p.refetchIndex > r.snapshot.Index && r.alive(p) {
			i = max(i, p.refetchIndex)
		}
	}
	return i
}

// refetchNeeds reports whether a pending Refetch needs the given snapshot, even though its
// entries are already committed.
func (r *Raft) refetchNeeds(meta *SnapshotMeta) bool {
	if r.refetch == 0 || meta.Index < r.refetch {
		return false
	}
	t, ok := r.log.term(meta.Index)
	return ok && t == meta.Term
}

// finishRefetch ends a Refetch if the installed snapshot is recent enough.
func (r *Raft) finishRefetch(meta *SnapshotMeta) {
	if r.refetch == 0 || meta.Index < r.refetch {
		return
	}
	r.refetch = 0
	r.delivered, r.applied = meta.Index, meta.Index
	r.note("replaced the state with snapshot %d/%d", meta.Index, meta.Term)
}

// cancelRefetchIfAlone cancels a Refetch when the leader has become the only voter, since no other
// voter can supply a snapshot.
func (r *Raft) cancelRefetchIfAlone() {
	if r.refetch != 0 && r.config().config.OnlyVoter(r.id) && r.commit == r.log.last() {
		r.refetch = 0
		r.note("keeping the local state: there is no other voter to fetch it from")
	}
}

// recordRefetchRequest records the Refetch request in a follower's heartbeat reply.
func (r *Raft) recordRefetchRequest(p *progress, i Index) {
	if i > r.log.last() {
		r.alarm(AlarmMessage, p.id, "requested a snapshot at index %d, but the log ends at %d", i, r.log.last())
		return
	}
	if (i == 0) != (p.refetchIndex == 0) && p.state != snapshotting {
		p.transfer = transfer{} // discard any transfer left over from an earlier request
	}
	p.refetchIndex = i
}

// beginRefetch starts the transfer that a follower requested, once a recent enough snapshot
// exists.
func (r *Raft) beginRefetch(p *progress) {
	awaitsTransfer := p.refetchIndex != 0 && p.state != snapshotting && p.transfer.meta.Index < p.refetchIndex
	if awaitsTransfer && r.snapshot.Index >= p.refetchIndex && r.alive(p) {
		p.transfer = transfer{meta: r.snapshot}
	}
}
