package vm

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	lua "github.com/yuin/gopher-lua"
)

// gopherVM runs code on gopher-lua's own interpreter, for machine versions 1 and 2. Entries
// of those versions must replay exactly, so nothing here may change a result or a charge.
//
// gopher-lua has no budget of its own. Instructions are counted in Thread.Done, which it
// calls once per instruction. Operations of unbounded cost are compiled as calls to metered
// functions; see gopherDialect.
type gopherVM struct {
	*Thread
	replaced []framedActivation // calls replaced by tail calls, outermost first
}

type framedActivation struct {
	Activation
	depth int // depth of the call's frame
}

// gopherDialect extends d with the functions that gopherVM needs.
func gopherDialect(d *luacode.Dialect, lim *Bounds) {
	d.Closure, d.Operators = GoFunction(chargeClosure), gopherOperators
	if !lim.Has(quirk.TailCallOwner) {
		d.Tail = GoFunction(tailCall)
	}
}

// gopherOperators are functions that replace the instructions whose cost is unbounded or
// whose result depends on the CPU. A comparison with a literal (a number, short string, nil
// or boolean) is not replaced.
var gopherOperators map[string]lua.LValue

func init() {
	gopherOperators = map[string]lua.LValue{
		"^": GoFunction(basics["^"]), "%": GoFunction(basics["%"]),
		"==": comparison((*lua.LState).Equal),
		"<":  comparison((*lua.LState).LessThan),
		">":  comparison(func(L *lua.LState, a, b lua.LValue) bool { return L.LessThan(b, a) }),
		"<=": comparison(notMore),
		">=": comparison(func(L *lua.LState, a, b lua.LValue) bool { return notMore(L, b, a) }),
	}
}

// comparison returns a comparison operator that charges for the length of string operands.
func comparison(holds func(L *lua.LState, a, b lua.LValue) bool) *lua.LFunction {
	return GoFunction(func(L *lua.LState) int {
		a, b := L.Get(1), L.Get(2)
		ThreadOf(L).comparing(a, b)
		return luastd.Push(L, lua.LBool(holds(L, a, b)))
	})
}

// notMore implements a <= b. gopher-lua exports no function for this operator that handles
// NaNs and metatables correctly.
func notMore(L *lua.LState, a, b lua.LValue) bool {
	switch a := a.(type) {
	case lua.LNumber:
		if b, ok := b.(lua.LNumber); ok {
			return a <= b
		}
	case lua.LString:
		if b, ok := b.(lua.LString); ok {
			return a <= b
		}
	}
	ThreadOf(L).checkComparable(a, b)
	Call(L, lessEqualMeta, 1, a, b)
	return lua.LVAsBool(luastd.Pop(L))
}

// chargeClosure charges for a newly created function. For each variable that the function
// captures, gopher-lua searches the list of open upvalues.
func chargeClosure(L *lua.LState) int {
	const openPerStep = 64
	n, open := len(L.Get(1).(*lua.LFunction).Upvalues), luacode.Shared(L, OpenUpvaluesMax+1)
	ThreadOf(L).chargeClosure(n, open, n*open/openPerStep)
	return 0
}

// tailCall records the function whose frame a tail call is about to reuse.
func tailCall(L *lua.LState) int {
	const instructions = 2 // spent on calling tailCall, and refunded
	g, f := ThreadOf(L).interpreter.(*gopherVM), luacode.Caller(L)
	g.stepsLeft += instructions
	a, list := framedActivation{Activation{f.Function(), f.Self()}, f.Depth()}, g.replaced
	for n := len(list); n > 0 && (list[n-1].depth > a.depth || (list[n-1].depth == a.depth && !f.Reused())); n-- {
		list = slices.Delete(list, n-1, n) // its frame has returned
	}
	for i := len(list) - 1; i >= 0 && list[i].depth == a.depth; i-- {
		if list[i].Fn.Proto == a.Fn.Proto || len(list)-i == replacedMax {
			list = slices.Delete(list, i, i+1)
			break
		}
	}
	g.replaced = append(list, a)
	return 0
}

func (g *gopherVM) Call(nargs, nresults int) { g.L.Call(nargs, nresults) }

func (g *gopherVM) comparator(f lua.LValue) func(a, b lua.LValue) bool {
	return func(a, b lua.LValue) bool {
		Invoke(g.L, f, 1, a, b)
		return lua.LVAsBool(luastd.Pop(g.L))
	}
}

func (g *gopherVM) runtimeError(text string) { g.L.RaiseError("%s", text) }

func (g *gopherVM) guard() checkpoint { return checkpoint{} }

func (g *gopherVM) release(checkpoint) {
	if _, inCall := g.L.GetStack(0); !inCall {
		g.forgetCalls()
	}
}

func (g *gopherVM) forgetCalls() { g.replaced = slices.Delete(g.replaced, 0, len(g.replaced)) }

func (g *gopherVM) Position(level int) (script string, line int) {
	dbg, ok := g.L.GetStack(level)
	if ok {
		g.L.GetInfo("Sl", dbg, lua.LNil)
	}
	return dbg.Source, dbg.CurrentLine
}

func (g *gopherVM) Where() string {
	for level := 0; ; level++ {
		if _, ok := g.L.GetStack(level); !ok {
			return ""
		}
		if at := PlaceAt(g.Position(level)); at != "" {
			return at
		}
	}
}

func (g *gopherVM) Operand(n int) (place, what string) { return luacode.Operand(g.L, n) }

func (g *gopherVM) calledAs() string {
	// To find the name, gopher-lua searches all call sites in the calling function. There
	// may be 16,000 of them, so charge for the search.
	const callsPerStep = 64
	if caller, ok := g.L.GetStack(1); ok {
		if v, err := g.L.GetInfo("f", caller, lua.LNil); err == nil {
			if f, ok := v.(*lua.LFunction); ok && !f.IsG {
				g.Must(g.Steps(len(f.Proto.DbgCalls) / callsPerStep))
			}
		}
	}
	dbg, ok := g.L.GetStack(0)
	if !ok {
		return ""
	}
	if _, err := g.L.GetInfo("n", dbg, lua.LNil); err != nil || dbg.Name == "" || dbg.Name[0] == '(' {
		return ""
	}
	return dbg.Name
}

func (g *gopherVM) traceback() string {
	var lines []string
	for level := 0; len(lines) < tracebackLinesMax; level++ {
		dbg, ok := g.L.GetStack(level)
		if !ok {
			break
		}
		if _, err := g.L.GetInfo("Sln", dbg, lua.LNil); err == nil && dbg.CurrentLine > 0 {
			lines = append(lines, tracebackLine(dbg.Source, dbg.CurrentLine, dbg.LineDefined, dbg.Name))
		}
	}
	return strings.Join(lines, "\n")
}

func (g *gopherVM) Walk(c stackReader) {
	replaced := g.replaced
	for f := luacode.Caller(g.L); f.Exists() && c.More(); f = f.Parent() {
		if f.Function().IsG {
			continue
		}
		c.Note(Activation{f.Function(), f.Self()})
		for n := len(replaced); n > 0 && replaced[n-1].depth >= f.Depth(); n-- {
			if a := replaced[n-1]; a.depth == f.Depth() && f.Reused() {
				c.Note(a.Activation)
			}
			replaced = replaced[:n-1]
		}
	}
}
