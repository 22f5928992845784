package undo

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// A repair can cancel a timer, and restore one that was cancelled, but can't issue an id. So every timer
// that the repaired machine needs must really have been set, under the same id. periodic.go has the exception for its deadline.

// A timerDifference is a timer that only one machine has, or that has other arguments on each.
type timerDifference struct {
	actual, repaired command.TimerSet // the ID is 0 on the machine that lacks it
	cause            Example          // set if the repaired machine has it
	failed           bool             // the repaired machine has it as a failed timer
}

// followTick fires the timer that has really fired, unless the repaired machine lacks it.
func (r *Replay) followTick(s *step) error {
	id := s.actual.Fired
	delete(r.heldUp, id)
	timer, _ := r.repaired.Timer(id)
	if timer.ID == 0 {
		s.fires(r.timers[id].actual)
		if r.ownTimers[id] {
			r.noteFootprints(s)
		}
		return r.settle(s)
	}
	s.fires(timer)
	if early, isEarly := r.early[id]; isEarly {
		delete(r.early, id)
		if s.actual.Clock < early.due {
			return r.skipEarly(s, timer, early)
		}
	}
	refire := func() *luafsm.Effect { return r.repaired.Refire(s.actual) }
	remaining, stored := r.actual.Timer(id)
	parked := remaining.ID != 0 && !stored // it waits for its method or for the quota, and will fire again
	if parked || !command.Succeeded(s.actual.Result) {
		switch result := r.repaired.Try(refire); {
		case !command.Succeeded(result):
		case parked:
			r.heldUp[id] = r.describe(Failed, s, result, nil)
		default:
			f := r.describe(Failed, s, result, nil)
			f.timers = []int64{id}
			r.add(f)
		}
		r.repaired.MatchTimer(id, r.actual)
		return r.settle(s)
	}
	if changedNothing(s.actual) {
		if result := r.repaired.Try(refire); !command.Succeeded(result) {
			r.find(Declined, s, result, nil)
			r.repaired.RemoveTimer(id)
			return r.settle(s)
		}
	}
	return r.runAndJudge(s, func() *luafsm.Effect {
		effect := refire()
		r.repaired.RemoveTimer(id) // in case it has failed
		return effect
	})
}

// FailedTimers returns the ids of a finding's timers that have failed because of the mistake, and that nobody has
// retried or discarded since. They run only if an operator retries them.
func (r *Replay) FailedTimers(f *Finding) []int64 {
	ids := slices.Compact(slices.Sorted(slices.Values(f.timers)))
	return slices.DeleteFunc(ids, func(id int64) bool {
		_, failed := r.actual.Timer(id)
		return !failed || r.isSurplus(id)
	})
}

// fires gives a tick the method and arguments of its timer.
func (s *step) fires(timer command.TimerSet) {
	s.Object = timer.Object
	s.Method = timer.Method
	s.timerArgs = timer.Args
}

// followResolution follows an operator's command that has retried or discarded failed timers. Running it
// again could select others, since it takes a page of them.
func (r *Replay) followResolution(s *step) error {
	r.repaired.MatchHolds(r.actual)
	for _, id := range r.repaired.TimerIDs() {
		actual, failed := r.actual.Timer(id)
		_, wouldHaveFailed := r.repaired.Timer(id)
		known, differs := r.timers[id]
		goneBefore := differs && known.actual.ID == 0
		if !goneBefore && (actual.ID == 0 || failed != wouldHaveFailed) {
			r.repaired.MatchTimer(id, r.actual)
		}
		if goneBefore && wouldHaveFailed && s.Action == command.RetryTimers {
			r.add(missingTimer(known)) // it may have fired then, so cancelling it later resolves nothing
		}
	}
	return r.settle(s)
}

// settleTimers compares the timers that a step has set, fired or cancelled on either machine.
func (r *Replay) settleTimers(s *step) {
	for _, id := range setBy(s.repaired) {
		own, _ := r.repaired.Timer(id)
		actual, _ := r.actual.Timer(id)
		if own.ID == 0 || (own.Object == actual.Object && own.Method == actual.Method && own.Due == actual.Due) {
			continue
		}
		r.repaired.RemoveTimer(id)
		if r.isSweep(own) {
			continue
		}
		if r.keepsObject(own.Object) {
			r.keptDamage[own.Object] = true
		} else if !r.standInForRepeat(s, actual, own) {
			r.findTimer(NeedsTimer, s, own)
		}
	}
	touched := slices.Concat(touchedBy(s.actual), touchedBy(s.repaired))
	switch s.Kind {
	case command.Exec:
		restored, _ := command.RestoredTimers([]byte(s.Source), s.Args) // a chunk with a malformed list has restored none
		for _, timer := range restored {
			touched = append(touched, int64(timer.ID))
		}
	case command.Drop, command.DropAll, command.Timers, command.TimersAfter:
		touched = slices.Concat(r.actual.TimerIDs(), r.repaired.TimerIDs(), slices.Sorted(maps.Keys(r.timers)), slices.Sorted(maps.Keys(r.heldUp)))
	}
	for _, id := range touched {
		r.compareTimer(id, s)
	}
}

// setBy returns the ids of the timers that were set. e may be nil.
func setBy(e *luafsm.Effect) []int64 {
	if e == nil {
		return nil
	}
	return e.TimersSet()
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
	actual, _ := r.actual.Timer(id)
	repaired, failed := r.repaired.Timer(id)
	known, isKnown := r.timers[id]
	delete(r.timers, id)
	onlyRepaired := isKnown && known.actual.ID == 0
	if onlyRepaired && repaired.ID == 0 && !known.failed && known.repaired.Due <= s.actual.Clock {
		r.add(missingTimer(known)) // it is cancelled now, but would have fired by then
	}
	if lost := r.heldUp[id]; lost != nil && actual.ID == 0 {
		r.add(lost)
		delete(r.heldUp, id)
	}
	evicted := actual.ID == 0 && failed && !isKnown && !slices.Contains(s.actual.Cancelled, id)
	equal := actual.ID == repaired.ID && bytes.Equal(actual.Args, repaired.Args)
	switch {
	case r.isSweep(actual), r.isSweep(repaired):
		r.repaired.CopyTimer(id, r.actual)
	case r.keepsObject(actual.Object), r.keepsObject(repaired.Object):
		if !equal && !evicted {
			r.keptDamage[cmp.Or(actual.Object, repaired.Object)] = true
		}
		r.repaired.CopyTimer(id, r.actual)
	case equal:
	case evicted: // only the actual machine evicts failed timers
	case repaired.ID == 0:
		r.timers[id] = timerDifference{actual: actual}
	case isKnown && known.repaired.ID != 0:
		r.timers[id] = timerDifference{actual, repaired, known.cause, failed}
	default:
		r.timers[id] = timerDifference{actual, repaired, s.example(), failed}
	}
	if _, differs := r.timers[id]; differs {
		r.timersDiverged[cmp.Or(actual.Object, repaired.Object)] = true
	}
}

// isSurplus reports whether only the actual machine has a timer.
func (r *Replay) isSurplus(id int64) bool {
	d, differs := r.timers[id]
	return differs && d.repaired.ID == 0
}

// planTimers adds the timers to cancel and to restore to a plan, and returns the findings for those that
// can't be repaired. An overdue timer is among them, since the calls after its deadline ran without it.
func (r *Replay) planTimers(p *Plan, clock int64) (missing []*Finding) {
	missing = r.earlyTimers()
	for _, id := range slices.Sorted(maps.Keys(r.timers)) {
		d := r.timers[id]
		timer, pending := r.repaired.Restorable(id)
		switch {
		case d.repaired.ID == 0:
			p.Cancelled.add(id, r.qualified(d.actual.Object, d.actual.Method))
		case d.actual.ID == 0 && pending && timer.Due > clock:
			p.Restored.add(id, r.qualified(timer.Object, timer.Method))
			p.restored = append(p.restored, timer)
		default:
			missing = merged(missing, missingTimer(d))
		}
	}
	return missing
}

// missingTimer returns the finding for a timer that is needed, but can't be restored or has other arguments.
func missingTimer(d timerDifference) *Finding {
	return newFinding(MissingTimer, d.repaired.Object+":"+d.repaired.Method, d.repaired.Object, d.cause)
}
