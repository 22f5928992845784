package lab

import (
	"fmt"

	"github.com/syncsh/syncsh/luafsm"
)

// A timer that sets itself again without a delay runs hundreds of times in a millisecond of virtual
// time, so a limit on that time would take hours to end it. A job that catches up looks the same, except
// that its negative delay shrinks with each run. So only the other runs count, up to these limits.
const (
	// lateRunsMax applies to a negative delay. Correct jobs have such runs too, if many items are due
	// at the same time.
	lateRunsMax = 100_000
	// promptRunsMax applies to a delay of 0. That hides the progress of a job that catches up with
	// math.max(0, delay), so it allows for a run for each minute of a year.
	promptRunsMax = 1_000_000
)

// timerLoops watches the timers of one state machine for a method that runs without end. A burst lasts
// for as long as some timer that was set without a delay is pending. A row that a call makes due counts as such a timer.
type timerLoops struct {
	w      *World
	setAt  int64                    // the log clock when the last such timer was set
	delays map[luafsm.Cause]float64 // the delays of those that are pending
	runs   map[loop]int             // the runs without progress in this burst
}

// A loop holds the runs that count towards one limit. Late runs count for all instances of a prototype
// together, so that a spec with many of them ends as soon. Runs with a delay of 0 count for each
// object, since every instance may have a year to catch up on.
type loop struct {
	owner  string // the prototype if late, and otherwise the object
	method string
	late   bool
}

func (l *timerLoops) TimerStarts() {}

func (l *timerLoops) TimerEnded(call luafsm.TimerCall) {
	if call.Due > l.setAt { // timers fire in the order of their deadlines, so the burst is over
		l.delays, l.runs = nil, nil
	}
	before, continues := l.delays[call.Cause]
	delete(l.delays, call.Cause)
	next := call.Next
	if !l.w.conf.StopLoops || next.Cause == (luafsm.Cause{}) || next.Seconds > 0 {
		return
	}
	if l.delays == nil {
		l.delays, l.runs = map[luafsm.Cause]float64{}, map[loop]int{}
	}
	l.setAt = call.Clock
	l.delays[next.Cause] = next.Seconds
	late := next.Seconds < 0 || next.Cause.Timer == 0 // a row that catches up has no reason to hide its time
	if !late || (continues && next.Seconds <= before) {
		l.count(call, late)
	}
}

// count adds a run without progress, and ends the world if there are too many.
func (l *timerLoops) count(call luafsm.TimerCall, late bool) {
	key := loop{owner: call.Object, method: call.Method, late: late}
	most, why := promptRunsMax, "its delay is always 0"
	if late {
		key.owner = call.Prototype
		most, why = lateRunsMax, "its due time has passed, and does not advance"
	}
	kind := "timer"
	if call.Cause.Timer == 0 {
		kind = "deadline"
	}
	if call.Next.Cause.Timer == 0 {
		why = "each call makes another row due"
	}
	l.runs[key]++
	if l.runs[key] > most && l.w.err == nil {
		l.w.err = fmt.Errorf("the %s %s:%s has run %d times without a pause: %s", kind, call.Object, call.Method, most, why)
	}
}
