package lab

import "time"

// These are fault probabilities. unheardChance applies to each client request or response,
// and the others apply to each peer message.
const (
	dropChance    = 0.01
	lateChance    = 0.005
	doubleChance  = 0.005
	unheardChance = 0.01
)

const (
	// callChance is the probability that a fault is injected at about the time a call
	// executes. Periodic faults alone would rarely hit a call that takes a millisecond.
	callChance = 0.15
	// The interval between periodic faults.
	faultEveryMin = time.Second
	faultEveryMax = 15 * time.Second
	// A fault lasts for a random time in this range. The pause that follows lets the
	// cluster elect a leader.
	faultMin = 20 * time.Millisecond
	faultMax = 2 * time.Second
	calm     = 2 * time.Second
	// The range of the snapshot interval, in entries.
	snapshotsMin = 5
	snapshotsMax = 200
	// slowSnapshots is the snapshot interval, in entries, when Config.View is set.
	slowSnapshots = 20
	// compactKeep is the number of log entries that compaction keeps below the snapshot
	// index. It is small so that a node returning from an outage needs a snapshot.
	compactKeep = 4
)

type faults struct {
	on        bool
	until     time.Duration // no new fault starts before this time
	snapshots uint64        // snapshot interval in entries; 0 means never
}

// Faults enables random faults and resets the Stats.
func (w *World) Faults() {
	w.faults.on = true
	w.stats = Stats{}
	w.strikeLater()
}

// SnapshotOften makes nodes started from now on take frequent snapshots, so that lagging nodes
// need snapshot transfers.
func (w *World) SnapshotOften() {
	w.faults.snapshots = uint64(snapshotsMin + w.rng.IntN(snapshotsMax-snapshotsMin))
}

// Calm disables random faults.
func (w *World) Calm() { w.faults.on = false }

// chance returns true with probability p while faults are enabled.
func (w *World) chance(p float64) bool { return w.faults.on && w.rng.Float64() < p }

func (w *World) strikeLater() {
	w.After(w.between(faultEveryMin, faultEveryMax), func() {
		if w.faults.on {
			w.strike()
			w.strikeLater()
		}
	})
}

// provoke may schedule a fault to coincide with a call.
func (w *World) provoke() {
	if w.chance(callChance) {
		w.After(w.between(0, 6*time.Millisecond), w.strike)
	}
}

// strike injects one fault, unless another is active or the spec has stopped or partitioned
// a node. Overlapping faults could take down a majority.
func (w *World) strike() {
	if !w.faults.on || w.clock.Now < w.faults.until || len(w.apart) > 0 {
		return
	}
	for _, m := range w.members {
		if !m.up {
			return
		}
	}
	m := w.anyMember()
	if l := w.leader(); l != nil && w.rng.IntN(2) == 0 {
		m = l
	}
	lasts := w.between(faultMin, faultMax)
	w.faults.until = w.clock.Now + lasts + calm
	switch w.rng.IntN(8) {
	case 0, 1, 2:
		w.stats.Crashes++
		if m.IsLeader() {
			w.stats.Leaders++
		}
		m.crash(w.rng.IntN(2) == 0)
		w.After(lasts, m.start)
	case 3, 4:
		w.stats.Cuts++
		w.Tell("%v is isolated for %v", m, lasts.Round(time.Millisecond))
		w.isolate(m, w.cut)
		w.After(lasts, func() { clear(w.cut) })
	case 5:
		other := w.anyMember()
		if other == m {
			return
		}
		w.stats.Cuts++
		w.Tell("%v cannot reach %v for %v", m, other, lasts.Round(time.Millisecond))
		w.cut[link{m.id, other.id}] = true
		w.After(lasts, func() { clear(w.cut) })
	case 6:
		w.stats.Pauses++
		w.Tell("%v is paused for %v", m, lasts.Round(time.Millisecond))
		m.PausedTo = w.clock.Now + lasts
	case 7:
		if l := w.leader(); l != nil && l != m && l.Transfer(m.id) == nil {
			w.stats.Transfers++
			w.Tell("%v transfers leadership to %v", l, m)
			l.Input(func() {})
		}
	}
}

// leader returns the running node that considers itself leader in the highest term, or nil.
func (w *World) leader() (l *member) {
	for _, m := range w.members {
		if m.up && m.IsLeader() && (l == nil || m.Term() > l.Term()) {
			l = m
		}
	}
	return l
}
