package lab

import (
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/sim/virtual"
	"github.com/syncsh/syncsh/raft"
)

const (
	// idleMargin is how much time is simulated in full after the last activity and before the
	// next. Faults thus still strike around every call and timer.
	idleMargin = 10 * time.Second
	// skipMin is the shortest time worth skipping.
	skipMin = 2 * time.Minute
	// dozeAfter is how much of one wait is simulated with those margins. If the wait has an end, the world then
	// dozes: it skips from timer to timer, and each is followed by only dozeMargin.
	dozeAfter  = 5 * time.Minute
	dozeMargin = heartbeatTicks * tickInterval
	// dozeDiscount divides the time that is simulated while dozing, for Spent. A day then fits in the default limit
	// of a spec even if nothing can be skipped, and a far longer wait still reaches it.
	dozeDiscount = 10
	// horizon is the time beyond which nothing is skipped, so that a wait without a timeout
	// never ends and the clock can't overflow.
	horizon = 20 * 365 * 24 * time.Hour
)

// idleness records the last activity, for SkipIdle.
type idleness struct {
	checkAt  time.Duration // SkipIdle does nothing before this time
	applied  raft.Index    // the leader's applied index at the last check
	messages int           // peer messages in flight
	skipped  time.Duration
	dozeAt   time.Duration // the simulated time from which a wait counts as dozed
	dozed    time.Duration // a part of the simulated time
}

// Alarm is like After, for an event that a client waits for. SkipIdle never skips past it.
func (w *World) Alarm(delay time.Duration, run func()) *virtual.Event {
	w.stayAwake()
	return w.clock.Alarm(delay, func() {
		w.stayAwake()
		w.idle.checkAt = w.clock.Now + idleMargin
		run()
	})
}

// stayAwake begins a new wait.
func (w *World) stayAwake() { w.idle.dozeAt = w.simulated() + dozeAfter }

// simulated returns the part of Elapsed that SkipIdle has not skipped.
func (w *World) simulated() time.Duration { return w.clock.Now - w.idle.skipped }

// Spent returns the time that counts towards a limit: what was simulated, with a discount for dozing.
func (w *World) Spent() time.Duration {
	return w.simulated() - w.idle.dozed + w.idle.dozed/dozeDiscount
}

// dozes reports whether the current wait is long, and has an end.
func (w *World) dozes() bool { return w.simulated() >= w.idle.dozeAt && w.clock.NextAlarm() < horizon }

// margins say how closely SkipIdle approaches the timers of objects.
type margins struct {
	before, after time.Duration
	skipMin       time.Duration
}

func (w *World) margins(dozes bool) margins {
	switch {
	case !dozes:
		return margins{before: idleMargin, after: idleMargin, skipMin: skipMin}
	case len(w.watches) > 0: // a skip would delay an update that is on its way to a client
		return margins{before: idleMargin, after: idleMargin, skipMin: dozeMargin}
	}
	return margins{before: w.leader().skew, after: dozeMargin, skipMin: dozeMargin} // the leader's clock decides when a timer is due
}

// SkipIdle advances the clock to shortly before the next Alarm or timer of an object, if a
// healthy cluster would only exchange heartbeats until then. To the nodes it is as if all of
// them had been suspended together. No request may be in flight.
func (w *World) SkipIdle() {
	if w.clock.Now < w.idle.checkAt || !w.atRest() {
		return
	}
	dozes := w.dozes()
	if dozes {
		w.idle.dozed += w.simulated() - w.idle.dozeAt
		w.idle.dozeAt = w.simulated()
	}
	margins := w.margins(dozes)
	w.idle.checkAt = w.clock.Now + margins.after
	state := w.leader().Applier.State()
	if state.Index != w.idle.applied {
		w.idle.applied = state.Index
		return
	}
	until := w.clock.NextAlarm() - idleMargin
	if ms := state.NextTimer - start; state.NextTimer != 0 && ms < horizon.Milliseconds() {
		until = min(until, time.Duration(ms)*time.Millisecond-margins.before)
	}
	d := until - w.clock.Now
	if until >= horizon-idleMargin || d < margins.skipMin {
		return
	}
	if d >= skipMin { // shorter ones would drown the story
		w.Tell("the cluster is idle; skipping %v", d.Round(time.Second))
	}
	w.clock.Skip(d)
	w.idle.skipped += d
	w.idle.checkAt += d
}

// WhyNotIdle describes what currently prevents SkipIdle from skipping, or returns "". It omits
// transient causes, such as a random fault.
func (w *World) WhyNotIdle() string {
	var reasons []string
	for _, m := range w.members {
		if w.Killed(m.name) {
			reasons = append(reasons, m.name+" is killed")
		}
	}
	if len(w.apart) > 0 {
		reasons = append(reasons, "a node is cut off")
	}
	soon := w.clock.Now + idleMargin + skipMin
	for _, m := range w.members { // not only the leader, because a fault may have just removed it
		if !m.up || w.dozes() {
			continue
		}
		if next := m.Applier.State().NextTimer; next != 0 && next-start < soon.Milliseconds() {
			reasons = append(reasons, "an object's timer is due within about two minutes")
			break
		}
	}
	if w.clock.NextAlarm() < soon {
		reasons = append(reasons, "a client polls, renews or sleeps briefly, as t:eventually and lock:hold do")
	}
	return strings.Join(reasons, " and ")
}

// atRest reports whether the cluster is healthy and between two heartbeats. A message that
// was in flight during a skip would report a clock that is far behind.
func (w *World) atRest() bool {
	if w.idle.messages > 0 || w.clock.Now < w.faults.until || len(w.apart) > 0 {
		return false
	}
	for _, m := range w.members {
		if !m.up || !m.Idle() {
			return false
		}
	}
	return w.Leader() != ""
}
