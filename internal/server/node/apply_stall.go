package node

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/raft"
)

const (
	// stalledAfter is how long the applier may take for one entry before the replica checks whether
	// the other members are better off; see replica.Replica.SetStalledAt.
	stalledAfter = 3 * time.Second
	// stallAlarmAfter is how long it may take before that raises the alarm apply_lag.
	stallAlarmAfter = 10 * time.Second
)

// applierWatch notices an applier that stands still on one entry or dry run.
type applierWatch struct {
	applying atomic.Uint64 // the index of the entry that the applier is working on, or 0
	trying   atomic.Bool   // that entry has yet to begin, because the applier is in a dry run
	printing atomic.Bool   // the applier is in Config.Print
	scanned  atomic.Bool   // a scan for a schema has advanced since the last tick

	abandoned atomic.Uint64 // replica.Replica.AbandonedDryRun at the last tick, for a slow trial

	// The loop owns these.
	seen       raft.Index    // the value of applying at the last tick
	seenTrying bool          // and that of trying
	took       time.Duration // for how long they have had those values, counted in ticks
	scanning   bool          // the applier is in a scan, which has advanced lately
}

// begin runs on the applier, before each item of work.
func (w *applierWatch) begin(work *replica.Work, a *replica.Applier) {
	index := work.Entry.Index
	trying := work.Kind == replica.WorkDryRun
	if trying {
		index = a.State().Index + 1
	}
	w.trying.Store(trying)
	w.applying.Store(uint64(index))
}

// scanAdvanced runs on the applier. A scan for a schema may take any number of seconds, and takes them on every member.
// So while it advances, the applier neither stands still nor lags.
func (n *Node) scanAdvanced() {
	n.applier.scanned.Store(true)
	if n.cfg.onScan != nil {
		n.cfg.onScan()
	}
}

// watchApplier runs on every tick.
func (l *loop) watchApplier() {
	w := &l.applier
	w.abandoned.Store(l.replica.AbandonedDryRun())
	index := raft.Index(w.applying.Load())
	trying := w.trying.Load()
	scanned := w.scanned.Swap(false)
	if index != 0 && index == w.seen && trying == w.seenTrying && !scanned {
		w.took += TickInterval
		w.scanning = w.scanning && w.took < stalledAfter
	} else {
		w.scanning = scanned
		w.seen = index
		w.seenTrying = trying
		w.took = 0
	}
	excused := trying && l.replica.DryRunAwaited()
	if w.took >= stalledAfter && !excused {
		l.replica.SetStalledAt(w.seen)
	} else {
		l.replica.SetStalledAt(0)
	}
}

// alarmText describes an applier that has stood still for long, or returns "".
func (w *applierWatch) alarmText() string {
	if w.took < stallAlarmAfter {
		return ""
	}
	if w.seenTrying {
		return fmt.Sprintf("the state machine has been in a dry run for %v", w.took.Round(time.Second))
	}
	text := fmt.Sprintf("the state machine has been applying index %d for %v", w.seen, w.took.Round(time.Second))
	if w.printing.Load() {
		text += ", and is waiting for the program's Print function to return"
	}
	return text
}
