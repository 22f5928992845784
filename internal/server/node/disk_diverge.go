package node

import (
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// recordRetryTicks (0.5 s) is how often the node retries recording a divergence.
const recordRetryTicks = 25

// divergenceRecord decides what the data directory must record about the node's state. The history
// keeps the snapshots of a wrong state, and its readers must not trust them.
type divergenceRecord struct {
	seen    replica.Divergence // the latest one that the replica reported
	latest  persist.Divergence // the last line of the record, once it is stored
	pending bool               // latest is not stored yet
}

// observe updates latest, and reports whether it has changed. That happens when a divergence is
// detected or repaired, and when the voters' states begin or cease to be undecided.
func (r *divergenceRecord) observe(c replica.Consistency, applied raft.Index) bool {
	v, undecided := r.latest, r.latest.To == persist.Undecided
	switch {
	case c.Last != r.seen:
		r.seen = c.Last
		v = persist.Divergence{From: c.Last.After, To: c.Last.Healed}
		if v.To == 0 { // a diverged replica starts no further snapshot
			v.To = max(c.Last.At, applied) + 1
		}
	case c.Undecided && !undecided:
		v = persist.Divergence{From: max(c.Agreed, c.Restored), To: persist.Undecided}
	case !c.Undecided && undecided && c.Agreed >= max(c.Restored, 1):
		// The majority confirms the states since the snapshot that this one stems from.
		v.To = max(v.From, c.Restored)
	default:
		return false
	}
	if r.pending {
		v.From = min(v.From, r.latest.From)
	}
	r.latest, r.pending = v, true
	return true
}

// loadDivergences resumes the record, which an earlier run may have left undecided.
func (l *loop) loadDivergences() {
	list, err := l.dir.Divergences()
	if err != nil {
		l.log.Warn("could not read the record of divergences", "err", err)
	}
	if len(list) > 0 {
		l.divergences.latest = list[len(list)-1]
	}
}

// recordDivergence keeps the record up to date. If a write fails, as on a full disk, the node
// continues and retries it.
func (l *loop) recordDivergence() {
	r := &l.divergences
	changed := r.observe(l.replica.Consistency(), l.replica.Applied().Index)
	retry := r.pending && l.ticks%recordRetryTicks == 0
	if !changed && !retry {
		return
	}
	err := l.ownDir().RecordDivergence(r.latest)
	if r.pending = err != nil; r.pending && changed {
		l.log.Warn("could not record the divergence; until a retry succeeds, 'syncsh at' may trust a wrong snapshot", "from", r.latest.From, "to", r.latest.To, "err", err)
	}
}
