package dialect

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// New returns the Lua dialect of client code. It combines gopher-lua's tables with the
// number and string semantics of replicated code.
func New() *luacode.Dialect {
	return &luacode.Dialect{
		Table: GoFunction(makeTable), More: GoFunction(growTable),
		Concat: operator(".."), Bound: GoFunction(Basics["for"]),
		Operators: map[string]lua.LValue{"%": operator("%"), "^": operator("^"), "#": GoFunction(Length)},
		Arg:       true,
	}
}

// GoFunction returns a function that belongs to no Lua state.
func GoFunction(f lua.LGFunction) *lua.LFunction { return &lua.LFunction{IsG: true, GFunction: f} }

// operatorEnv marks the functions that implement operators.
var operatorEnv = &lua.LTable{Metatable: lua.LNil}

func operator(symbol string) *lua.LFunction {
	return &lua.LFunction{IsG: true, Env: operatorEnv, GFunction: Basics[symbol]}
}

// makeTable implements a table constructor. Its Lua arguments are a string that gives the
// kind of each field (luacode.Pair, Item or Rest), followed by the keys and values.
func makeTable(l *lua.LState) int {
	t := &lua.LTable{Metatable: lua.LNil}
	fillTable(l, t, 0, 1)
	return luastd.Push(l, t)
}

// growTable adds more fields to a table whose constructor is long. Its Lua arguments are
// the table and its number of list items so far, followed by the arguments of makeTable.
func growTable(l *lua.LState) int {
	fillTable(l, l.Get(1).(*lua.LTable), int(l.Get(2).(lua.LNumber)), 3)
	return 0
}

func fillTable(l *lua.LState, t *lua.LTable, items, layout int) {
	arg := layout + 1
	for _, field := range string(l.Get(layout).(lua.LString)) {
		switch field {
		case luacode.Pair:
			Assign(l, t, l.Get(arg), l.Get(arg+1))
			arg += 2
		case luacode.Item:
			items++
			luatable.SetItem(t, items, l.Get(arg))
			arg++
		case luacode.Rest:
			for n := l.GetTop(); arg <= n; arg++ {
				items++
				luatable.SetItem(t, items, l.Get(arg))
			}
		}
	}
}

// Length implements the operator #.
func Length(l *lua.LState) int {
	switch v := l.Get(1).(type) {
	case lua.LString:
		return luastd.Push(l, lua.LNumber(len(v)))
	case *lua.LTable:
		return luastd.Push(l, lua.LNumber(luatable.Len(v)))
	default:
		f := l.GetMetaField(v, "__len")
		if f == lua.LNil {
			HostOf(l).Blame(1, "attempt to get length of a %s value", luatext.TypeName(v))
		}
		return ReturnCall(l, f, v)
	}
}

// Assign sets t[k] without metamethods, or raises Lua's error for an invalid key.
func Assign(l *lua.LState, t *lua.LTable, k, v lua.LValue) {
	switch {
	case k == lua.LNil:
		l.RaiseError("table index is nil")
	case !luatable.ValidKey(k):
		l.RaiseError("table index is NaN")
	}
	luatable.Set(t, k, v)
}

// ReturnCall calls f, leaves its results on the stack and returns their count.
func ReturnCall(l *lua.LState, f lua.LValue, args ...lua.LValue) int {
	top := l.GetTop()
	l.Push(f)
	luastd.Push(l, args...)
	l.Call(len(args), lua.MultRet)
	return l.GetTop() - top
}
