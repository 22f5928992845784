package raft

// A leader retains entries that its snapshot covers while a follower still needs them. Without them the
// follower needs a snapshot, and a follower that is already receiving a snapshot needs a second one
// (scenario 77). Transfers and restarts take time in proportion to the state, so their number grows with
// the state. Retained entries exist only in memory, and are freed when new entries need that memory.

const (
	// absentSnapshots is the number of snapshots across which entries are retained for a silent
	// follower. Replaying more would take longer than installing a snapshot.
	absentSnapshots = 2
	// retainedEntriesMax limits the number of retained entries, and so the pause in which the log's array is copied.
	retainedEntriesMax = 3 << 20
	// When the log exceeds its limit, 1/overflowDivisor of that limit is freed. Otherwise a follower that
	// stays near the limit would cause the array to be copied for each new entry.
	overflowDivisor = 8
)

// retention describes the entries that are in memory only for lagging followers.
type retention struct {
	end   Index  // the retained entries are those in (log.base, end]
	bytes uint64 // the size of the retained entries

	stateBytes     uint64 // see LimitRetention
	logBytesMax    uint64
	chosenForBytes uint64 // the value of stateBytes when the retained entries were chosen

	snapshotAt [absentSnapshots + 1]uint64 // the ticks of the latest calls of Compact, oldest first
}

// LimitRetention lets a leader retain more compacted entries than Config.CompactRetainBytes. stateBytes is the
// size of the caller's state. A live follower may lag by CompactRetainBytes plus stateBytes, and a
// follower that has recently fallen silent by stateBytes. Entries that were logged before a follower's
// transfer began don't count towards its lag. A stateBytes of 0, the default, withdraws these
// allowances at the next Tick.
//
// Retained entries are freed once the whole log exceeds logBytesMax. By default the log has no limit.
func (r *Raft) LimitRetention(stateBytes, logBytesMax uint64) {
	r.retention.stateBytes = stateBytes
	r.retention.logBytesMax = logBytesMax
}

// RetainedBytes returns the part of LogBytes that is retained for lagging followers. A new snapshot would not
// free those bytes.
func (r *Raft) RetainedBytes() uint64 { return r.retention.bytes }

func (h *retention) noteSnapshot(now uint64) {
	copy(h.snapshotAt[:], h.snapshotAt[1:])
	h.snapshotAt[absentSnapshots] = now
}

// tickRetention frees retained entries that are no longer needed or allowed. It doesn't choose the entries anew
// at every tick, because one late heartbeat would then subject a live follower to the limits of a
// silent follower.
func (r *Raft) tickRetention() {
	h := &r.retention
	if h.bytes > 0 && (h.stateBytes < h.chosenForBytes/2 || !r.retentionNeeded()) {
		r.chooseRetained(h.logBytesMax)
	}
	r.shrinkRetentionIfOverLimit()
}

// shrinkRetentionIfOverLimit frees retained entries if new entries need their memory.
func (r *Raft) shrinkRetentionIfOverLimit() {
	if h := &r.retention; h.bytes > 0 && r.log.bytes > h.logBytesMax {
		r.chooseRetained(h.logBytesMax - h.logBytesMax/overflowDivisor)
	}
}

// retentionNeeded reports whether a follower may still use a retained entry.
func (r *Raft) retentionNeeded() bool {
	if r.state != Leader {
		return true // a former leader may be elected again
	}
	for _, p := range r.progress {
		if r.neededFrom(p) < r.retention.end {
			return true
		}
	}
	return false
}

// chooseRetained discards the entries up to retention.end, except those that followers need and that fit in a
// log of the given size.
func (r *Raft) chooseRetained(logBytes uint64) {
	h := &r.retention
	own := r.log.bytesAfter(h.end, r.log.bytes)
	room := logBytes - min(own, logBytes)
	from := h.end
	for _, p := range r.progress {
		from = min(from, r.retainFrom(p, room))
	}
	r.compactTo(from)
	h.bytes = r.log.bytes - own
	h.chosenForBytes = h.stateBytes
}

// retainFrom returns the position after which entries are retained for a follower, in at most room bytes. If
// not all entries fit, the newest are retained, because the follower may have received more than it has
// acknowledged.
func (r *Raft) retainFrom(p *progress, room uint64) Index {
	h := &r.retention
	lagMax := h.stateBytes
	if r.alive(p) {
		lagMax += r.cfg.CompactRetainBytes
	}
	from := h.end
	needed := r.neededFrom(p)
	if needed >= from {
		return from
	}
	var lag, retained uint64
	entries := r.log.between(needed, r.snapshot.Index)
	for k := len(entries) - 1; k >= max(len(entries)-retainedEntriesMax, 0); k-- {
		e := &entries[k]
		if e.Index > p.backlogEnd || h.stateBytes == 0 {
			lag += size(e)
		}
		if e.Index > h.end {
			continue
		}
		retained += size(e)
		if lag > lagMax || retained > room {
			break
		}
		from = e.First() - 1
	}
	return from
}

// neededFrom returns the index after which entries are worth retaining for a member. If no entries are,
// the result is at least retention.end.
func (r *Raft) neededFrom(p *progress) Index {
	from, ok := p.resumesFrom(r.log.base)
	switch {
	case p.id == r.id || !ok:
		return r.retention.end
	case r.alive(p):
		return from
	case p.heardAt >= r.retention.snapshotAt[0]:
		return max(from, r.released)
	}
	return r.retention.end
}

// resumesFrom returns the index after which the follower needs entries, or false if those entries are
// gone. A new leader doesn't know the match index of a silent follower, which may need the whole log.
func (p *progress) resumesFrom(base Index) (Index, bool) {
	if p.state == snapshotting {
		return p.transfer.meta.Index, p.transfer.meta.Index >= base
	}
	return max(p.match, base), p.next > base
}
