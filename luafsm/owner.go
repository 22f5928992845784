package luafsm

import (
	"slices"

	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// after and emit act for the object whose code calls them. That is read from the stack, so
// calls cost nothing extra. A tail call takes its caller off the stack, so the interpreter
// remembers the calls that it replaces.

// An activation is a call of a Lua function.
type activation struct {
	fn   *lua.LFunction
	self lua.LValue
}

const (
	// replacedMax bounds the functions that are remembered for one frame; a loop of tail
	// calls repeats few.
	replacedMax = 8
	// framesPerStep is how many frames are looked at, or compared, for one step.
	framesPerStep = 16
)

// objectOf is the object of which a is a method call, or nil.
func (x *exec) objectOf(a activation) *object {
	t, _ := state.TableOf(a.self)
	if o := x.roots.withTable(t); o != nil {
		if d := x.prog.class(o); d != nil && d.functions[a.fn] {
			return o
		}
	}
	return nil
}

// owner is the object for which after or emit was called. A method acts for its self. Any
// other function acts for the innermost method in progress that contains it, or else that is
// of its script, so a callback belongs to the object that passed it. A function of a module
// acts for its caller.
func (x *exec) owner() *object {
	if x.limits.has(quirkTailCallOwner) {
		return x.innermostMethod()
	}
	var helpers, methods []activation // innermost first; helpers are inside of all methods
	work := 0
	note := func(a activation) {
		if work++; x.objectOf(a) != nil {
			methods = append(methods, a)
		} else if len(methods) == 0 {
			helpers = append(helpers, a)
		}
	}
	x.walk(note, func() bool { return len(methods) == 0 || len(helpers) > 0 })
	x.must(x.Steps(levelSteps + (work+len(helpers)*len(methods))/framesPerStep))
	if len(methods) == 0 {
		return x.roots.named(x.object)
	}
	return x.objectOf(claimant(helpers, methods))
}

// claimant picks the method for which helpers act. Both lists are innermost first.
func claimant(helpers, methods []activation) activation {
	for i, first := range helpers {
		script := first.fn.Proto.SourceName
		own := slices.IndexFunc(methods, func(m activation) bool { return m.fn.Proto.SourceName == script })
		if own < 0 {
			continue // a module
		}
		for _, h := range helpers[i:] {
			for _, m := range methods[own:] {
				if inner, outer := h.fn.Proto, m.fn.Proto; inner.SourceName == script && outer.SourceName == script &&
					outer.LineDefined <= inner.LineDefined && inner.LastLineDefined <= outer.LastLineDefined {
					return m
				}
			}
		}
		return methods[own]
	}
	return methods[0]
}
