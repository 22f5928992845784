package spec

import (
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luacode"
)

// This file inspects the compiled code of a spec's functions.

// assertionNames lists the functions that check something. t:fail does not count, because code
// that calls it is meant never to run.
var assertionNames = []string{"assert", "equal", "differ", "truthy", "falsy", "near", "fails", "eventually"}

// hasAssertion reports whether a function's own code names an assertion.
func hasAssertion(code *lua.FunctionProto) bool {
	return slices.ContainsFunc(code.Constants, func(v lua.LValue) bool { return slices.Contains(assertionNames, v.String()) })
}

// resultless lists the assertions that return nothing.
var resultless = []string{"equal", "differ", "falsy", "near"}

// returnsNothing reports whether fn certainly has no result. Running it would not show that, since
// "if done then return true end" may have none either. seen holds the functions already examined.
func returnsNothing(fn *lua.LFunction, seen map[*lua.LFunction]bool) bool {
	if fn.IsG || seen[fn] {
		return !fn.IsG
	}
	seen[fn] = true
	code := fn.Proto.Code
	for pc := 0; pc < len(code); pc++ {
		switch i := luacode.Instruction(code[pc]); i.Op() {
		case lua.OP_RETURN:
			if i.B() != 1 { // the number of values plus one
				return false
			}
		case lua.OP_TAILCALL:
			name := calleeName(fn.Proto, pc)
			if helper, ok := variable(fn, name).(*lua.LFunction); ok {
				if !returnsNothing(helper, seen) {
					return false
				}
			} else if !slices.Contains(resultless, name) {
				return false
			}
			pc++ // skip the OP_RETURN of the call's results
		}
	}
	return true
}

// calleeName returns the name of the function or method that the instruction at pc calls.
func calleeName(code *lua.FunctionProto, pc int) string {
	if i := slices.IndexFunc(code.DbgCalls, func(c lua.DbgCall) bool { return c.Pc == pc }); i >= 0 {
		return code.DbgCalls[i].Name
	}
	return ""
}

// variable returns the value of fn's upvalue with this name, or else of the global.
func variable(fn *lua.LFunction, name string) lua.LValue {
	if i := slices.Index(fn.Proto.DbgUpvalues, name); i >= 0 {
		return fn.Upvalues[i].Value()
	}
	return fn.Env.RawGetString(name)
}

// withNested returns a function's code, followed by that of all functions defined inside it.
func withNested(code *lua.FunctionProto) []*lua.FunctionProto {
	all := []*lua.FunctionProto{code}
	for i := 0; i < len(all); i++ {
		all = append(all, all[i].FunctionPrototypes...)
	}
	return all
}

// withHelpers returns the code of fn and of the functions that it refers to, directly or through
// each other, in no particular order. It follows variables and the fields that the code names,
// and leaves out the code of deployed scripts.
func (p *testRun) withHelpers(fn *lua.LFunction) (all []*lua.FunctionProto) {
	seen := map[*lua.LFunction]bool{}
	for left := []*lua.LFunction{fn}; len(left) > 0; left = left[1:] {
		next := left[0]
		if seen[next] || !p.isOwn(next) {
			continue
		}
		seen[next] = true
		code := withNested(next.Proto)
		all = append(all, code...)
		left = append(left, functionsUsed(next, code)...)
	}
	return all
}

// functionsUsed returns the functions that are in fn's upvalues, or that its code can reach by
// name from those and from the globals.
func functionsUsed(fn *lua.LFunction, code []*lua.FunctionProto) (used []*lua.LFunction) {
	var names []lua.LValue
	for _, c := range code {
		names = append(names, c.Constants...)
	}
	left := []lua.LValue{fn.Env}
	for _, u := range fn.Upvalues {
		left = append(left, u.Value())
	}
	seen := map[*lua.LTable]bool{}
	for ; len(left) > 0; left = left[1:] {
		switch v := left[0].(type) {
		case *lua.LFunction:
			used = append(used, v)
		case *lua.LTable:
			if seen[v] {
				continue
			}
			seen[v] = true
			for _, name := range names {
				left = append(left, v.RawGet(name))
			}
			if meta, ok := v.Metatable.(*lua.LTable); ok {
				left = append(left, meta.RawGetString("__index"))
			}
		}
	}
	return used
}

// callbackOf returns v if it is a function of the spec. For a script's function, it returns a
// function of the spec that v holds in its upvalues, directly or through others, or nil.
func (p *testRun) callbackOf(v lua.LValue) *lua.LFunction {
	seen := map[*lua.LFunction]bool{}
	for left := []lua.LValue{v}; len(left) > 0; left = left[1:] {
		fn, ok := left[0].(*lua.LFunction)
		if !ok || fn.IsG || seen[fn] {
			continue
		}
		if p.isOwn(fn) {
			return fn
		}
		seen[fn] = true
		for _, u := range fn.Upvalues {
			left = append(left, u.Value())
		}
	}
	return nil
}
