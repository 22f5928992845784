package undo

import (
	"math"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/luafsm/state"
)

// If the mistake has used up an id, keeping the counter leaves every later row its id. If it has lowered the
// counter, keeping that gives new rows the ids of restored ones. The same holds for a list that it has shortened.
// Only the advice depends on telling these apart, and never a verdict.

// Counters describes the numbers that the calls of a method count on from, and the lists that they append to,
// as far as the mistake has changed them.
type Counters struct {
	Lowered bool   // the counter is smaller because of the mistake
	Own     bool   // one that is larger belongs to an object of the user's
	BuiltIn string // a built-in object with one that is larger; no part of it can be kept
}

// Counters returns what is known about the counters of a prototype:method.
func (r *Replay) Counters(method string) Counters { return r.counters[method] }

// DamagesBesides reports whether the mistake has affected another object than the named one.
func (r *Replay) DamagesBesides(object string) bool {
	_, affected := r.diverged[object]
	return len(r.diverged) > 1 || (len(r.diverged) == 1 && !affected)
}

// noteCounters looks for such a number or list among the actual writes of a step, which both machines have run.
// before has the repaired machine's earlier values at those paths.
//
// A call may also raise a balance, so its counter is the number that grows least, of those that differ.
// The length of a list counts as a number that grows by one.
func (r *Replay) noteCounters(s *step, before []lua.LValue) {
	lowered, raised := math.Inf(1), math.Inf(1) // the least growth of each kind of number
	method := r.methodOf(s)
	found := r.counters[method]
	noteRaised := func(p path, growth float64) {
		raised = min(raised, growth)
		if object := p[0].String(); r.IsBuiltIn(object) {
			found.BuiltIn = object
		} else {
			found.Own = true
		}
	}
	// The call may have found a table missing, and written a new one.
	var replaced pathSet
	for i, p := range s.actual.Writes {
		if r.IsLedger(p[0].String()) { // it issues no ids
			continue
		}
		if _, isTable := state.TableOf(before[i]); isTable {
			replaced.add(p)
		}
		switch actual, repaired := r.listLengths(p); {
		case actual < repaired:
			lowered = min(lowered, 1)
		case actual > repaired:
			noteRaised(p, 1)
		}
		old, _ := before[i].(lua.LNumber)
		repaired, isNumber := valueAt(r.repaired, p).(lua.LNumber)
		if !isNumber || repaired <= old {
			continue
		}
		switch actual, isNumber := valueAt(r.actual, p).(lua.LNumber); {
		case isNumber && actual < repaired:
			lowered = min(lowered, float64(repaired-old))
		case isNumber && actual > repaired:
			noteRaised(p, float64(repaired-old))
		}
	}
	for _, p := range s.repaired.Writes {
		if replaced.overlaps(p) && r.lagsAt(p) {
			lowered = min(lowered, 1)
		}
	}
	if !math.IsInf(lowered, 1) && lowered <= raised {
		found.Lowered = true
	}
	r.counters[method] = found
}

// lagsAt reports whether the number at p, or the list that has an item there, is smaller on the actual machine.
func (r *Replay) lagsAt(p path) bool {
	if actual, repaired := r.listLengths(p); actual < repaired {
		return true
	}
	actual, isNumber := valueAt(r.actual, p).(lua.LNumber)
	repaired, wouldBeNumber := valueAt(r.repaired, p).(lua.LNumber)
	return isNumber && wouldBeNumber && actual < repaired
}

// listLengths returns the length on each machine of the list that has an item at p, or zeros if there is none.
func (r *Replay) listLengths(p path) (actual, repaired int) {
	last := len(p) - 1
	if p[last].Type() != lua.LTNumber {
		return 0, 0
	}
	actualList, exists := state.TableOf(valueAt(r.actual, p[:last]))
	repairedList, wouldExist := state.TableOf(valueAt(r.repaired, p[:last]))
	if !exists || !wouldExist {
		return 0, 0
	}
	return actualList.Len(nil), repairedList.Len(nil)
}
