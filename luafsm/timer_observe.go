package luafsm

import (
	"cmp"

	"github.com/syncsh/syncsh/internal/command"
)

// A TimerObserver is notified of each call that a timer or a deadline makes, while the entry is applied. It can't
// affect the call.
type TimerObserver interface {
	TimerStarts()
	TimerEnded(TimerCall)
}

// A TimerCall describes a timer's call that has ended.
type TimerCall struct {
	Cause                     Cause
	Object, Prototype, Method string
	Due, Clock                int64 // the timer's deadline and the time of the call, in Unix milliseconds
	Failed                    bool
	// Next has the shortest delay among the timers that the call has set, and the rows that it has made due. It is zero
	// if there is none.
	Next TimerDelay
}

// A Cause identifies a timer or a deadline. One of its fields is zero.
type Cause struct {
	Timer    int64
	Deadline Deadline
}

// A TimerDelay is the delay that was passed to after, or the time until a row is due. It may be negative.
type TimerDelay struct {
	Cause   Cause
	Seconds float64
}

// noteDelay records a new timer for TimerCall.Next, and for a trace.
func (x *exec) noteDelay(id int64, seconds float64) {
	x.timersSet++
	x.noteNext(Cause{Timer: id}, seconds)
}

func (x *exec) noteNext(cause Cause, seconds float64) {
	if x.soonest.Cause == (Cause{}) || seconds < x.soonest.Seconds {
		x.soonest = TimerDelay{Cause: cause, Seconds: seconds}
	}
}

func (m *Machine) timerStarts() {
	if m.opts.Timers != nil {
		m.opts.Timers.TimerStarts()
	}
}

func (m *Machine) timerEnded(o *object, set command.TimerSet, failed bool) {
	if m.opts.Timers == nil {
		return
	}
	call := TimerCall{
		Cause: Cause{int64(set.ID), m.prog.x.firing.Deadline}, Object: o.name, Prototype: cmp.Or(o.class, o.name), Method: set.Method,
		Due: set.Due, Clock: m.clock, Failed: failed,
	}
	if !failed {
		call.Next = m.prog.x.soonest
	}
	m.opts.Timers.TimerEnded(call)
}
