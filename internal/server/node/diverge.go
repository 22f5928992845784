package node

import "github.com/syncsh/syncsh/persist"

// recordDivergence stores a divergence when it is detected, and again when it is repaired. The
// history keeps the snapshots of the wrong state, and its readers must not trust them.
func (l *loop) recordDivergence() {
	last := l.replica.Consistency().Last
	if last == l.recorded {
		return
	}
	l.recorded = last
	v := persist.Divergence{From: last.After, To: last.Healed}
	if v.To == 0 { // a diverged replica starts no further snapshot
		v.To = max(last.At, l.replica.Applied().Index) + 1
	}
	if err := l.dir.RecordDivergence(v); err != nil {
		l.log.Warn("could not record the divergence, so 'syncsh at' may trust a wrong snapshot", "from", v.From, "to", v.To, "err", err)
	}
}
