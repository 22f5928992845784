package undo

import (
	"bytes"
	"maps"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
)

// A method that sets its own timer again may choose the delay by what it finds, as a sweep does that continues at
// once while rows are left. The actual timers then stand in for the one that the replay wants. That is right as long
// as the replay never runs the method early, since any timer may be a little late.

// lateMsMax limits how much later than wanted a method may run.
const lateMsMax = 60_000

// An earlyTimer is an actual timer that is due before the one for which it stands in.
type earlyTimer struct {
	due    int64    // of the wanted one
	blocks *Finding // in case no actual timer follows that is late enough
}

// standInForRepeat reports whether a step is a timer's run that has set a timer for the same method, and has given the
// repaired machine the actual timer in place of that one. A stored id would be stale after a skipped run, and cancel nothing.
func (r *Replay) standInForRepeat(s *step, actual, own command.TimerSet) bool {
	if s.Kind != command.Tick || own.Object != s.Object || own.Method != s.Method {
		return false
	}
	storesID := func(p path) bool { return holds(valueAt(r.repaired, p), lua.LNumber(own.ID)) }
	if slices.ContainsFunc(s.repaired.Writes, storesID) {
		return false
	}
	return r.standIn(actual, own, earlyTimer{own.Due, newFinding(NeedsTimer, r.methodOf(s), own.Object, s.example())})
}

// holds reports whether a stored value is a number, or has it at any depth.
func holds(v lua.LValue, number lua.LNumber) (found bool) {
	table, ok := state.TableOf(v)
	if !ok {
		return v == number
	}
	table.Each(nil, func(key, value lua.LValue) bool {
		found = key == number || holds(value, number)
		return !found
	})
	return found
}

// standIn gives the repaired machine an actual timer in place of a wanted one, and reports whether that can serve.
func (r *Replay) standIn(actual, wanted command.TimerSet, early earlyTimer) bool {
	same := actual.Object == wanted.Object && actual.Method == wanted.Method && bytes.Equal(actual.Args, wanted.Args)
	if !same || actual.Due > early.due+lateMsMax {
		return false
	}
	r.repaired.CopyTimer(int64(actual.ID), r.actual)
	if actual.Due < early.due {
		r.early[int64(actual.ID)] = early
	}
	return true
}

// skipEarly leaves out a run that comes too soon. The timer that it has really set stands in next.
func (r *Replay) skipEarly(s *step, timer command.TimerSet, early earlyTimer) error {
	r.repaired.RemoveTimer(s.actual.Fired)
	continues := slices.ContainsFunc(setBy(s.actual), func(id int64) bool {
		next, _ := r.actual.Timer(id)
		return r.standIn(next, timer, early)
	})
	if continues {
		r.findTimer(NoTimer, s, timer)
	} else {
		r.add(early.blocks)
	}
	return r.settle(s)
}

// earlyTimers returns the findings for the pending timers that would run too soon after the repair.
func (r *Replay) earlyTimers() (blocks []*Finding) {
	for _, id := range slices.Sorted(maps.Keys(r.early)) {
		if timer, _ := r.actual.Timer(id); timer.ID != 0 {
			f := *r.early[id].blocks // merging may change it, and another plan may follow
			blocks = merged(blocks, &f)
		}
	}
	return blocks
}
