package undo

import (
	"bytes"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/history"
	"github.com/syncsh/syncsh/luafsm"
)

// A chunk can cancel a timer, but can't set one. So every timer that the ideal machine needs must
// really exist, under the same id.

// A timerDifference is a timer that only one machine has, or that has other arguments on each.
type timerDifference struct {
	real, ideal command.TimerSet // the ID is 0 on the machine that lacks it
	cause       history.Logged   // set if the ideal machine has it
	failed      bool             // the ideal machine has it as a failed timer
}

// followTick fires the timer that has really fired, unless the ideal machine lacks it.
func (r *Replay) followTick(s *step) error {
	id := s.real.Fired
	delete(r.heldUp, id)
	timer, _ := r.ideal.Timer(id)
	if timer.ID == 0 {
		return r.settle(s)
	}
	s.Object, s.Method = timer.Object, timer.Method
	refire := func() *luafsm.Effect { return r.ideal.Refire(s.real) }
	remaining, stored := r.real.Timer(id)
	parked := remaining.ID != 0 && !stored // it waits for its method or for the quota, and will fire again
	if parked || !command.Succeeded(s.real.Result) {
		switch result := r.ideal.Try(refire); {
		case !command.Succeeded(result):
		case parked:
			r.heldUp[id] = r.describe(Failed, s, result, nil)
		default:
			r.find(Failed, s, result, nil)
		}
		r.ideal.MatchTimer(id, r.real)
		return r.settle(s)
	}
	if changedNothing(s.real) {
		if result := r.ideal.Try(refire); !command.Succeeded(result) {
			r.find(Declined, s, result, nil)
			r.ideal.RemoveTimer(id)
			return r.settle(s)
		}
	}
	return r.runAndJudge(s, func() *luafsm.Effect {
		effect := refire()
		r.ideal.RemoveTimer(id) // in case it has failed
		return effect
	})
}

// followResolution follows an operator's command that has retried or discarded failed timers. Running it
// again could select others, since it takes a page of them.
func (r *Replay) followResolution(s *step) error {
	for _, id := range r.ideal.TimerIDs() {
		real, failed := r.real.Timer(id)
		_, wouldHaveFailed := r.ideal.Timer(id)
		known, differs := r.timers[id]
		goneBefore := differs && known.real.ID == 0
		if !goneBefore && (real.ID == 0 || failed != wouldHaveFailed) {
			r.ideal.MatchTimer(id, r.real)
		}
		if goneBefore && wouldHaveFailed && s.Action == command.RetryTimers {
			r.add(missingTimer(known)) // it may have fired then, so cancelling it later resolves nothing
		}
	}
	return r.settle(s)
}

// settleTimers compares the timers that a step has set, fired or cancelled on either machine.
func (r *Replay) settleTimers(s *step) {
	for _, id := range setBy(s.ideal) {
		own, _ := r.ideal.Timer(id)
		real, _ := r.real.Timer(id)
		if own.ID == 0 || own.Object == real.Object && own.Method == real.Method && own.Due == real.Due {
			continue
		}
		r.ideal.RemoveTimer(id)
		if !r.keepsObject(own.Object) {
			r.find(NeedsTimer, s, nil, nil)
		}
	}
	touched := slices.Concat(touchedBy(s.real), touchedBy(s.ideal))
	switch s.Kind {
	case command.Drop, command.DropAll, command.Timers, command.TimersAfter:
		touched = slices.Concat(r.real.TimerIDs(), r.ideal.TimerIDs(), slices.Sorted(maps.Keys(r.timers)), slices.Sorted(maps.Keys(r.heldUp)))
	}
	for _, id := range touched {
		r.compareTimer(id, s)
	}
}

// setBy returns the ids of the timers that were set. e may be nil.
func setBy(e *luafsm.Effect) (ids []int64) {
	if e == nil {
		return nil
	}
	for id := e.TimerBefore + 1; id <= e.TimerAfter; id++ {
		ids = append(ids, id)
	}
	return ids
}

// touchedBy returns the ids of the timers that were set, fired or cancelled. e may be nil.
func touchedBy(e *luafsm.Effect) []int64 {
	if e == nil {
		return nil
	}
	ids := append(setBy(e), e.Cancelled...)
	if e.Fired != 0 {
		ids = append(ids, e.Fired)
	}
	return ids
}

// compareTimer updates r.timers for a timer that a step may have changed.
func (r *Replay) compareTimer(id int64, s *step) {
	real, _ := r.real.Timer(id)
	ideal, failed := r.ideal.Timer(id)
	known, isKnown := r.timers[id]
	delete(r.timers, id)
	if isKnown && known.real.ID == 0 && ideal.ID == 0 && !known.failed && known.ideal.Due <= s.real.Clock {
		r.add(missingTimer(known)) // it is cancelled now, but would have fired by then
	}
	if lost := r.heldUp[id]; lost != nil && real.ID == 0 {
		r.add(lost)
		delete(r.heldUp, id)
	}
	evicted := real.ID == 0 && failed && !isKnown && !slices.Contains(s.real.Cancelled, id)
	switch {
	case r.keepsObject(real.Object), r.keepsObject(ideal.Object):
		r.ideal.CopyTimer(id, r.real)
	case real.ID == ideal.ID && bytes.Equal(real.Args, ideal.Args):
	case evicted: // only the real machine evicts failed timers
	case ideal.ID == 0:
		r.timers[id] = timerDifference{real: real}
	case isKnown && known.ideal.ID != 0:
		r.timers[id] = timerDifference{real, ideal, known.cause, failed}
	default:
		r.timers[id] = timerDifference{real, ideal, s.logged(), failed}
	}
}

// isSurplus reports whether only the real machine has a timer.
func (r *Replay) isSurplus(id int64) bool {
	d, differs := r.timers[id]
	return differs && d.ideal.ID == 0
}

// missingTimer returns the finding for a timer that is needed, but was cancelled or has other arguments.
func missingTimer(d timerDifference) *Finding {
	return newFinding(MissingTimer, d.ideal.Object+":"+d.ideal.Method, d.ideal.Object, d.cause)
}
