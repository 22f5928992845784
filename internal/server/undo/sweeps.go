package undo

import (
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
)

// The built-in kv has one timer for all its keys with a ttl. A mistake in one key moves that timer, so
// later calls would need timers that never existed. But kv hides expired keys, however late it sweeps.
// So the ideal machine sweeps when the real one did, and a sweep after the repair sets the timer right.

// SweepMethod is the method to call on each of Plan.Sweeps.
const SweepMethod = "sweep"

// sweepFields are the fields in which kv remembers its timer.
var sweepFields = []lua.LValue{lua.LString("timer"), lua.LString("wakes")}

// expiresKeys reports whether an object is a built-in kv that has ttls.
func (r *Replay) expiresKeys(object string) bool {
	if r.builtInOf(object) != "kv" {
		return false
	}
	methods, _ := r.real.Outline().Methods(object)
	_, sweeps := methods[SweepMethod]
	_, puts := methods["put_if"] // an edited copy of an older kv may have a sweep of its own
	return sweeps && puts
}

func (r *Replay) isSweep(timer command.TimerSet) bool {
	return timer.Method == SweepMethod && r.expiresKeys(timer.Object)
}

// keepSweep gives a written path its real value on the ideal machine, if it is one of the sweepFields.
func (r *Replay) keepSweep(written path) error {
	if len(written) != 2 || !slices.Contains(sweepFields, written[1]) || !r.expiresKeys(written[0].String()) {
		return nil
	}
	return r.copyReal(written)
}

// Sweeps returns the objects whose ttls the plan changes. Their timers may be too late for those, or missing.
func (p *Plan) Sweeps() (objects []string) {
	for _, changed := range p.paths {
		if object := changed[0].String(); changed[1] == lua.LString("expires") && p.replay.expiresKeys(object) {
			objects = append(objects, object)
		}
	}
	return slices.Compact(objects)
}
