package shell

import (
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/textfile"
)

// sessionDialect also detects calls to missing methods and assignments to a copy of an object's
// state. These would otherwise fail silently or with a confusing error about a nil value.
var sessionDialect = func() *luacode.Dialect {
	d := dialect.New()
	d.Receiver = dialect.GoFunction(checkMethod)
	d.Target = dialect.GoFunction(checkAssign)
	d.Uses = true
	return d
}()

// openBasics replaces gopher-lua's functions for numbers, strings and errors.
func (s *Session) openBasics(l *lua.LState) {
	set := func(table string, functions luastd.Library) *lua.LTable {
		return setFunctions(l, l.GetGlobal(table).(*lua.LTable), functions)
	}
	set("_G", luastd.Library{
		"assert": dialect.Basics["assert"], "error": dialect.Basics["error"], "select": dialect.Basics["select"],
		"tostring": dialect.Basics["tostring"], "tonumber": dialect.Basics["tonumber"], "pcall": luaPCall, "xpcall": luaXPCall,
		"unpack": luaUnpack, "ipairs": luaIpairs, "load": s.luaLoad, "loadstring": s.luaLoad, "loadfile": s.luaLoadFile, "dofile": s.luaDoFile,
	})
	set("math", luastd.Math(dialect.HostOf)).RawSetString("huge", lua.LNumber(math.Inf(1)))
	set("table", luastd.Library{"concat": tableConcat, "getn": dialect.Length, "insert": tableInsert, "maxn": tableMaxn, "remove": tableRemove, "sort": tableSort})
	loaders := set("package", nil).RawGetString("loaders").(*lua.LTable)
	luatable.SetItem(loaders, 2, l.NewFunction(s.loadPackage))
	text := l.GetMetatable(lua.LString("")).(*lua.LTable)
	text.RawSetString("__index", set("string", luastd.Strings(dialect.HostOf)))
	for _, op := range []string{"add", "sub", "mul", "div", "unm"} { // allow arithmetic on numeric strings
		text.RawSetString("__"+op, l.NewFunction(dialect.Basics[op]))
	}
	s.openYield(l)
}

// openYield wraps coroutine.yield in a Lua function, because gopher-lua cannot resume a
// coroutine whose function ends with the tail call return coroutine.yield().
func (s *Session) openYield(l *lua.LState) {
	library := l.GetGlobal("coroutine").(*lua.LTable)
	s.load(l, "local yield, select, check = ... return function(...) check() return select(1, yield(...)) end", "coroutine")
	l.Push(library.RawGetString("yield"))
	l.Push(l.GetGlobal("select"))
	l.Push(l.NewFunction(checkYield))
	l.Call(3, 1)
	library.RawSetString("yield", l.Get(-1))
	l.Pop(1)
}

// checkYield raises an error if a coroutine yields from inside a Go function such as pcall,
// because gopher-lua could not resume it there.
func checkYield(l *lua.LState) int {
	const levelsMax = 1000 // GetStack takes time proportional to the level
	for level := 1; level < levelsMax; level++ {
		dbg, ok := l.GetStack(level)
		if !ok {
			break
		}
		if f, err := l.GetInfo("f", dbg, lua.LNil); err == nil && f.(*lua.LFunction).IsG {
			l.RaiseError("attempt to yield across metamethod/C-call boundary")
		}
	}
	return 0
}

func tableInsert(l *lua.LState) int {
	t := l.CheckTable(1)
	at := luatable.Len(t) + 1
	switch l.GetTop() {
	case 2:
	case 3:
		position := int(luastd.Int(dialect.HostOf(l), l, 2))
		if position < 1 || position > at {
			l.ArgError(2, "position out of bounds")
		}
		for ; at > position; at-- {
			luatable.SetItem(t, at, luatable.Item(t, at-1))
		}
		at = position
	default:
		l.RaiseError("wrong number of arguments to 'insert'")
	}
	luatable.SetItem(t, at, l.Get(-1))
	return 0
}

func tableRemove(l *lua.LState) int {
	t := l.CheckTable(1)
	n := luatable.Len(t)
	at := int(luastd.OptInt(dialect.HostOf(l), l, 2, int64(n)))
	if at < 1 || at > n {
		return Return(l, lua.LNil)
	}
	return Return(l, luatable.Remove(t, at, n))
}

// tableSort sorts as replicated code does. gopher-lua's sort is not stable, and includes the nils
// that remain in the array after t[#t] = nil.
func tableSort(l *lua.LState) int {
	h, t := dialect.HostOf(l), l.CheckTable(1)
	less := func(a, b lua.LValue) (bool, error) { return l.LessThan(a, b), nil }
	if l.Get(2) != lua.LNil {
		before := l.CheckFunction(2)
		less = func(a, b lua.LValue) (bool, error) {
			Return(l, before, a, b)
			l.Call(2, 1)
			return lua.LVAsBool(luastd.Pop(l)), nil
		}
	}
	list := make([]lua.LValue, luatable.Len(t))
	for i := range list {
		list[i] = luatable.Item(t, i+1)
	}
	h.Must(lualib.MergeSort(h, list, less))
	for i, v := range list {
		luatable.SetItem(t, i+1, v)
	}
	return 0
}

func luaIpairs(l *lua.LState) int {
	return Return(l, nextItem, l.CheckTable(1), lua.LNumber(0))
}

var nextItem = dialect.GoFunction(func(l *lua.LState) int {
	i := l.CheckInt(2) + 1
	v := luatable.Item(l.CheckTable(1), i)
	if v == lua.LNil {
		return Return(l, lua.LNil)
	}
	return Return(l, lua.LNumber(i), v)
})

func tableMaxn(l *lua.LState) int {
	most := lua.LNumber(0)
	luatable.ForEach(l.CheckTable(1), func(k, _ lua.LValue) {
		if n, ok := k.(lua.LNumber); ok {
			most = max(most, n)
		}
	})
	return Return(l, most)
}

func luaUnpack(l *lua.LState) int {
	h, t := dialect.HostOf(l), l.CheckTable(1)
	i, j := luastd.OptInt(h, l, 2, 1), luastd.OptInt(h, l, 3, int64(luatable.Len(t)))
	const unpackMax = 1 << 16
	if i > j {
		return 0
	}
	if j-i < 0 || j-i >= unpackMax {
		l.RaiseError("too many results to unpack")
	}
	for k := i; k <= j; k++ {
		l.Push(luatable.Get(t, lua.LNumber(k)))
	}
	return int(j - i + 1)
}

func tableConcat(l *lua.LState) int {
	h, t := dialect.HostOf(l), l.CheckTable(1)
	separator := ""
	if l.Get(2) != lua.LNil {
		separator = luastd.String(h, l, 2)
	}
	i, j := luastd.OptInt(h, l, 3, 1), luastd.OptInt(h, l, 4, int64(luatable.Len(t)))
	var b strings.Builder
	for ; i <= j; i++ {
		v := luatable.Get(t, lua.LNumber(i))
		s, ok := luastd.Text(lualib.AllDigits, v)
		if !ok {
			l.RaiseError("invalid value (%s) at index %d in table for 'concat'", luatext.TypeName(v), i)
		}
		b.WriteString(s)
		if i < j {
			b.WriteString(separator)
		}
	}
	return Return(l, lua.LString(b.String()))
}

func luaPCall(l *lua.LState) int {
	l.CheckAny(1)
	return protected(l, l.GetTop()-1, nil)
}

func luaXPCall(l *lua.LState) int {
	handler := lua.LValue(l.CheckFunction(2))
	l.SetTop(1)
	return protected(l, 0, handler)
}

var nothing = dialect.GoFunction(func(*lua.LState) int { return 0 })

// protected implements pcall and xpcall. The Lua stack holds a function and nargs
// arguments.
func protected(l *lua.LState, nargs int, handler lua.LValue) int {
	l.Push(nothing)
	l.Call(0, 0) // if the stack is full, overflow here; inside PCall, frames would be lost
	l.Insert(dialect.Untraced, l.GetTop()-nargs)
	err := luacode.PCall(l, nargs+1, lua.MultRet, handler)
	if err == nil {
		l.Insert(lua.LTrue, 1)
		return l.GetTop()
	}
	value := lua.LValue(lua.LString(err.Error()))
	if e, ok := err.(*lua.ApiError); ok {
		value = e.Object
	}
	return Return(l, lua.LFalse, value)
}

// load compiles a chunk and pushes its function, or nil and an error message.
func (s *Session) load(l *lua.LState, source, name string) int {
	proto, err := CompileScript(name, source)
	if err != nil {
		return Return(l, lua.LNil, lua.LString(err.Error()))
	}
	if inModule(l) { // such as a compiled template
		markAsModule(proto)
	}
	s.Review(name, 1, source)
	return Return(l, l.NewFunctionFromProto(proto))
}

// luaLoad implements load(f [, name]), where f returns the pieces of a chunk, and
// loadstring(s [, name]).
func (s *Session) luaLoad(l *lua.LState) int {
	name := strings.TrimLeft(l.OptString(2, "chunk"), "=@")
	f, ok := l.Get(1).(*lua.LFunction)
	if !ok {
		return s.load(l, l.CheckString(1), name)
	}
	var source strings.Builder
	for {
		l.Push(f)
		l.Call(0, 1)
		part := lua.LVAsString(l.Get(-1))
		l.Pop(1)
		if part == "" {
			return s.load(l, source.String(), name)
		}
		source.WriteString(part)
	}
}

func (s *Session) luaLoadFile(l *lua.LState) int {
	name := l.CheckString(1)
	source, err := textfile.ReadFile(name)
	if err != nil {
		return Return(l, lua.LNil, lua.LString(err.Error()))
	}
	return s.load(l, string(source), name)
}

func (s *Session) luaDoFile(l *lua.LState) int {
	if s.luaLoadFile(l) == 2 {
		l.RaiseError("%s", l.Get(-1).String())
	}
	return dialect.ReturnCall(l, l.Get(-1))
}
