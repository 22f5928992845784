package luafsm

import (
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// baseFunctions are the basic functions that scripts see.
var baseFunctions = map[string]lua.LGFunction{
	"assert": basics["assert"], "error": basics["error"], "getmetatable": baseGetMetatable, "ipairs": baseIpairs,
	"next": baseNext, "pairs": basePairs, "pcall": basePcall, "print": basePrint,
	"rawequal": baseRawEqual, "rawget": baseRawGet, "rawset": baseRawSet, "select": basics["select"],
	"setmetatable": baseSetMetatable, "tonumber": basics["tonumber"], "tostring": basics["tostring"],
	"type": baseType, "unpack": baseUnpack, "xpcall": baseXpcall,
}

// badArgument raises Lua's error for argument n.
func badArgument(L *lua.LState, n int, format string) {
	name := "?"
	if s := execOf(L).calledAs(); s != "" {
		name = plainName(s)
	}
	throwf(L, "bad argument #%d to '%s' (%s)", n, name, format)
}

// callsPerStep: gopher-lua finds the name of a call by going through all calls
// of the function that makes it, of which a script may have 16,000.
const callsPerStep = 64

// calledAs is the name by which the library function that runs was called, as
// the script has it; empty if gopher-lua knows none.
func (x *exec) calledAs() string {
	if caller, ok := x.L.GetStack(1); ok {
		if v, err := x.L.GetInfo("f", caller, lua.LNil); err == nil {
			if f, ok := v.(*lua.LFunction); ok && !f.IsG {
				x.must(x.Steps(len(f.Proto.DbgCalls) / callsPerStep))
			}
		}
	}
	dbg, ok := x.L.GetStack(0)
	if !ok {
		return ""
	}
	if _, err := x.L.GetInfo("n", dbg, lua.LNil); err != nil || dbg.Name == "" || dbg.Name[0] == '(' {
		return ""
	}
	return dbg.Name
}

// Arguments, as the library reads them: see luastd.
func checkAny(L *lua.LState, n int) lua.LValue     { return luastd.Any(hostOf(L), L, n) }
func wrongType(L *lua.LState, n int, want string)  { luastd.WrongType(hostOf(L), L, n, want) }
func checkNumber(L *lua.LState, n int) float64     { return luastd.Number(hostOf(L), L, n) }
func checkInt(L *lua.LState, n int) int64          { return luastd.Int(hostOf(L), L, n) }
func optInt(L *lua.LState, n int, def int64) int64 { return luastd.OptInt(hostOf(L), L, n, def) }
func checkString(L *lua.LState, n int) string      { return luastd.String(hostOf(L), L, n) }

func checkTable(L *lua.LState, n int) *state.Table {
	t, ok := state.TableOf(L.Get(n))
	if !ok {
		wrongType(L, n, "table")
	}
	return t
}

func baseType(L *lua.LState) int {
	v := checkAny(L, 1)
	if _, ok := state.TableOf(v); ok {
		return luastd.Push(L, typeNames[lua.LTTable])
	}
	return luastd.Push(L, typeNames[v.Type()])
}

// typeNames are what type answers, by lua.LValueType: made once, as each string
// in a lua.LValue is an allocation.
var typeNames = func() (out [lua.LTChannel + 1]lua.LValue) {
	for t := range out {
		out[t] = lua.LString(lua.LValueType(t).String())
	}
	return out
}()

// Steps charged for an error that is caught: unwinding costs that of about as
// many instructions.
const pcallErrorSteps = 100

func basePcall(L *lua.LState) int {
	x := execOf(L)
	checkAny(L, 1)
	if r := x.pcall(L.GetTop() - 1); r != nil {
		x.caught(r)
		return luastd.Push(L, lua.LFalse, r.value)
	}
	x.must(x.Steps(L.GetTop()))
	L.Insert(lua.LTrue, 1)
	return L.GetTop()
}

// caught lets through what can't be caught.
func (x *exec) caught(r *raised) {
	if r.fatal == nil && x.fatal != nil {
		r.fatal = x.fatal
	}
	if r.fatal != nil {
		x.raise(r.fatal)
	}
	x.must(x.Steps(pcallErrorSteps))
}

func baseXpcall(L *lua.LState) int {
	x := execOf(L)
	checkAny(L, 2)
	h := L.Get(2)
	L.SetTop(1)
	if r := x.pcall(0); r != nil {
		x.caught(r)
		L.SetTop(0)
		L.Push(h)
		L.Push(r.value)
		value := lua.LValue(lua.LString("error in error handling"))
		if r := x.pcall(1); r != nil {
			x.caught(r)
		} else if value = lua.LNil; L.GetTop() > 0 {
			value = L.Get(1)
		}
		L.SetTop(0)
		return luastd.Push(L, lua.LFalse, value)
	}
	x.must(x.Steps(L.GetTop()))
	L.Insert(lua.LTrue, 1)
	return L.GetTop()
}

func baseUnpack(L *lua.LState) int {
	x := execOf(L)
	t := checkTable(L, 1)
	i, j := optInt(L, 2, 1), optInt(L, 3, int64(t.Len(x.view)))
	if i > j {
		return 0
	}
	const unpackMax = 8000
	if j-i < 0 || j-i >= unpackMax {
		throwf(L, "too many results to unpack")
	}
	n := int(j - i + 1)
	x.must(x.Steps(n))
	for k := range n {
		L.Push(t.Get(x.view, lua.LNumber(i+int64(k))))
	}
	return n
}

func baseRawEqual(L *lua.LState) int {
	a, b := checkAny(L, 1), checkAny(L, 2)
	execOf(L).comparing(a, b)
	return luastd.Push(L, lua.LBool(L.RawEqual(a, b)))
}

func baseRawGet(L *lua.LState) int {
	x := execOf(L)
	t := checkTable(L, 1)
	x.key(L.Get(2))
	return luastd.Push(L, t.Get(x.view, checkAny(L, 2)))
}

func baseRawSet(L *lua.LState) int {
	x := execOf(L)
	t := checkTable(L, 1)
	x.rawSet(t, checkAny(L, 2), checkAny(L, 3))
	L.SetTop(1)
	return 1
}

func baseGetMetatable(L *lua.LState) int {
	x := execOf(L)
	if t, ok := state.TableOf(checkAny(L, 1)); ok {
		if m := x.metatable(t); m != nil {
			if p := m.GetString(nil, "__metatable"); p != lua.LNil {
				return luastd.Push(L, p)
			}
			return luastd.Push(L, m.UserData())
		}
	}
	return luastd.Push(L, lua.LNil)
}

func baseSetMetatable(L *lua.LState) int {
	x := execOf(L)
	t := checkTable(L, 1)
	var m *state.Table
	if checkAny(L, 2) != lua.LNil {
		m = checkTable(L, 2)
	}
	x.writable(t)
	if old := x.metatable(t); old != nil && old.GetString(nil, "__metatable") != lua.LNil {
		throwf(L, "cannot change a protected metatable")
	}
	x.must(t.SetMetatable(m))
	L.SetTop(1)
	return 1
}

func baseNext(L *lua.LState) int {
	x := execOf(L)
	t := checkTable(L, 1)
	x.key(L.Get(2))
	x.must(x.Steps(iterSteps))
	if kind := L.Get(2).Type(); kind > lua.LTString && !x.limits.has(quirkRemovedKeys) && (t.Store() != x.store || t.InState()) {
		x.raise(state.ErrNext) // a table that version 2 stored may still know the key
	}
	k, v, ok, err := t.Next(x.view, L.Get(2))
	x.must(err)
	if !ok {
		return luastd.Push(L, lua.LNil)
	}
	return luastd.Push(L, k, v)
}

// basePairs returns an iterator of its own for each loop, as next can't say where
// it is when what it stands on was removed. Asked about another entry than its last
// one it is next; while the script is loaded it is next from the start, which a
// function may keep.
func basePairs(L *lua.LState) int {
	x := execOf(L)
	t := checkTable(L, 1)
	x.must(x.memory(tableBytes))
	x.must(x.Steps(writeSteps))
	if x.mode == modeLoad {
		L.Push(nextFunction)
	} else {
		L.Push(iterate(t, x.view))
	}
	L.Push(t.UserData())
	L.Push(lua.LNil)
	return 3
}

var nextFunction = goFunction(baseNext)

func iterate(t *state.Table, view *state.Version) lua.LValue {
	it := t.Iter(view)
	var last lua.LValue = lua.LNil
	return iterator(func(L *lua.LState) int {
		x := execOf(L)
		key := L.Get(2)
		x.key(key)
		if of, _ := state.TableOf(L.Get(1)); of != t || key != last {
			return baseNext(L)
		}
		x.must(x.Steps(iterSteps))
		k, v, ok := it.Next()
		last = k
		if !ok {
			return luastd.Push(L, lua.LNil)
		}
		return luastd.Push(L, k, v)
	})
}

var ipairsNext = goFunction(func(L *lua.LState) int {
	x := execOf(L)
	x.must(x.Steps(lookupSteps))
	t := checkTable(L, 1)
	last, ok := L.Get(2).(lua.LNumber)
	if !ok {
		last = lua.LNumber(checkNumber(L, 2))
	}
	i := lua.LValue(last + 1)
	v := t.Get(x.view, i)
	if v == lua.LNil {
		return luastd.Push(L, lua.LNil)
	}
	return luastd.Push(L, i, v)
})

func baseIpairs(L *lua.LState) int {
	t := checkTable(L, 1)
	return luastd.Push(L, ipairsNext, t.UserData(), lua.LNumber(0))
}

func basePrint(L *lua.LState) int {
	x := execOf(L)
	var text []byte
	for i := 1; i <= L.GetTop(); i++ {
		if i > 1 {
			text = append(text, '\t')
		}
		s := x.toString(L.Get(i))
		x.must(x.Steps(len(s)/bytesPerStep + 1))
		if room := printBytesMax - len(text); room > 0 {
			text = append(text, s[:min(len(s), room)]...)
		}
	}
	if x.print != nil {
		x.print(x.object, string(text))
	}
	return 0
}
