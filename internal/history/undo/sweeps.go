package undo

import (
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/builtin/ledger"
	"github.com/syncsh/syncsh/internal/command"
)

// The built-in kv has one timer for all its keys with a ttl. A mistake in one key moves that timer, so
// later calls would need timers that never existed. But kv hides expired keys, however late it sweeps.
// So the repaired machine sweeps when the actual one did, and a sweep after the repair sets the timer right.
//
// The same goes for the keys of a ledger, which promises only to keep them for at least their ttl.

// SweepMethod is the method to call on each of Plan.Sweeps.
const SweepMethod = builtin.SweepMethod

// sweepOf describes how an object removes its expired keys. It returns nil unless that is a built-in kv that has ttls.
func (r *Replay) sweepOf(object string) *builtin.Sweep {
	sweep := r.builtIn(object).Sweep
	if sweep == nil || !r.HasMethod(object, SweepMethod) || !r.HasMethod(object, sweep.Evidence) {
		return nil
	}
	return sweep
}

func (r *Replay) isSweep(timer command.TimerSet) bool {
	if timer.Method == ledger.ExpireMethod {
		return r.IsLedger(timer.Object) && !r.keepsObject(timer.Object)
	}
	return timer.Method == SweepMethod && r.sweepOf(timer.Object) != nil
}

// remembersSweep reports whether a path is one at which an object remembers the timer of its sweep.
func (r *Replay) remembersSweep(p path) bool {
	if len(p) != 2 {
		return false
	}
	object, field := p[0].String(), p[1].String()
	sweep := r.builtIn(object).Sweep // quicker than sweepOf, and rules out most writes
	return sweep != nil && slices.Contains(sweep.TimerFields, field) && r.sweepOf(object) != nil
}

// Sweeps returns the objects whose ttls the plan changes. Their timers may be too late for those, or missing.
func (p *Plan) Sweeps() (objects []string) {
	for _, changed := range p.paths {
		object := changed[0].String()
		if sweep := p.replay.builtIn(object).Sweep; sweep != nil && changed[1] == lua.LString(sweep.TTLField) {
			objects = append(objects, object)
		}
	}
	return slices.DeleteFunc(slices.Compact(objects), func(object string) bool { return p.replay.sweepOf(object) == nil })
}

// Expiries returns the ledgers that the plan changes, if their keys expire. Their timers may be too late, or missing.
func (p *Plan) Expiries() []string {
	return slices.DeleteFunc(p.Ledgers(), func(object string) bool { return !p.replay.HasMethod(object, ledger.ExpireMethod) })
}
