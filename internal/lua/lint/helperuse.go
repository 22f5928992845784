package lint

import (
	"cmp"
	"slices"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
)

// This file lets the checks of a method apply to its helpers too. Check has always accepted what
// that finds, so it yields only warnings.

// A helperUse is what all uses of a helper have in common.
type helperUse struct {
	method *checkedFunc // one of the methods that use it; nil if they have different rules
	params []statePlace // the state that each parameter always receives
}

// helperDepthMax limits the chain of helpers through which an argument is followed. Each costs a walk.
const helperDepthMax = 3

// followHelpers works out how the helpers are used, for the walks after it. It must follow collect.
func (c *checker) followHelpers() {
	for range helperDepthMax {
		probe := *c // takes the findings of this walk
		probe.sets = fieldSets{}
		probe.walk()
		previous := c.helperUses
		c.helperUses = probe.commonUses()
		learned := false
		for f, use := range c.helperUses {
			learned = learned || slices.ContainsFunc(use.params, statePlace.known) && !slices.Equal(use.params, previous[f].params)
		}
		if !learned {
			return
		}
	}
}

// commonUses returns the use of each helper in the last walk.
func (c *checker) commonUses() map[*ast.FunctionExpr]helperUse {
	used, atClient := c.methodUse(), c.namedBy(c.atClient)
	methods := map[string]*checkedFunc{}
	for _, m := range c.methods {
		methods[m.title()] = m
	}
	uses := map[*ast.FunctionExpr]helperUse{}
	for _, h := range c.helpers {
		if h.method != 0 {
			continue
		}
		var use helperUse
		if h.mentions == h.directCalls {
			use.params = h.receives
		}
		switch by := used[h]; {
		case !h.outer.chunk: // it is checked as part of the function around it
		case by[command.Local] == "" && by[command.QueryOnly] == "":
			use.method = methods[used.inMachine(h)]
		case len(by) == 1 && (by[command.Local] == "" || atClient[h]):
			use.method = methods[cmp.Or(by[command.QueryOnly], by[command.Local])]
		}
		uses[h.syntax] = use
	}
	return uses
}

// noteHelperCall records the state that a call passes, if it calls a helper.
func (c *checker) noteHelperCall(e *ast.FuncCallExpr) {
	h := c.bodies[e.Func]
	if h == nil {
		return
	}
	if h.directCalls++; h.directCalls == 1 {
		for _, arg := range e.Args {
			h.receives = append(h.receives, c.placeOf(arg))
		}
		return
	}
	h.receives = h.receives[:min(len(h.receives), len(e.Args))]
	for i, place := range h.receives {
		if place != c.placeOf(e.Args[i]) {
			h.receives[i] = statePlace{}
		}
	}
}

// inHelper reports whether f is, or is inside, a helper that is checked as part of a method.
func (f *checkedFunc) inHelper() bool {
	return f != nil && f.method == 0 && (f.user != nil || f.outer.inHelper())
}
