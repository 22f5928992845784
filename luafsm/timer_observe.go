package luafsm

import "cmp"

// A TimerObserver is notified of each call that a timer makes, while the entry is applied. It can't
// affect the call.
type TimerObserver interface {
	TimerStarts()
	TimerEnded(TimerCall)
}

// A TimerCall describes a timer's call that has ended.
type TimerCall struct {
	ID                        int64
	Object, Prototype, Method string
	Due, Clock                int64 // the timer's deadline and the time of the call, in Unix milliseconds
	Failed                    bool
	// Next is the timer with the shortest delay among those that the call has set. It is zero if there is none.
	Next TimerDelay
}

// A TimerDelay is a timer's id and the delay that was passed to after, which may be negative.
type TimerDelay struct {
	ID      int64
	Seconds float64
}

// noteDelay records a new timer for TimerCall.Next, and for a trace.
func (x *exec) noteDelay(id int64, seconds float64) {
	x.timersSet++
	if x.soonest.ID == 0 || seconds < x.soonest.Seconds {
		x.soonest = TimerDelay{ID: id, Seconds: seconds}
	}
}

func (m *Machine) timerStarts() {
	if m.opts.Timers != nil {
		m.opts.Timers.TimerStarts()
	}
}

func (m *Machine) timerEnded(id, due int64, o *object, method string, failed bool) {
	if m.opts.Timers == nil {
		return
	}
	call := TimerCall{ID: id, Object: o.name, Prototype: cmp.Or(o.class, o.name), Method: method, Due: due, Clock: m.clock, Failed: failed}
	if !failed {
		call.Next = m.prog.x.soonest
	}
	m.opts.Timers.TimerEnded(call)
}
