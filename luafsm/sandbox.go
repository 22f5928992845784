package luafsm

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/lua/luastd"
	lua "github.com/yuin/gopher-lua"
)

// library is one of the tables of functions that scripts see.
type library struct {
	functions map[string]lua.LGFunction
	numbers   map[string]float64
}

// libraries by name. Nothing else is there: the sandbox is built from empty.
var libraries = map[string]library{
	"json":   {functions: jsonFunctions},
	"math":   {withRandom(luastd.Math(hostOf)), map[string]float64{"huge": math.Inf(1), "pi": math.Pi}},
	"string": {functions: luastd.Strings(hostOf)},
	"table":  {functions: tableFunctions},
}

func withRandom(l luastd.Library) luastd.Library {
	l["random"] = ownRandom
	return l
}

// ownFunctions are the global functions that Lua hasn't.
var ownFunctions = map[string]lua.LGFunction{
	"after": after, "caller": ownCaller, "cancel": cancel, "copy": ownCopy, "emit": emit,
	"index": ownIndex, "now": ownNow, "random": ownRandom,
}

// globalNames are the globals that methods and chunks may use. It is filled by
// init, as the functions refer back to it.
var globalNames map[string]bool

func init() {
	globalNames = map[string]bool{"object": true}
	for n := range baseFunctions {
		globalNames[n] = true
	}
	for n := range ownFunctions {
		globalNames[n] = true
	}
	for n := range libraries {
		globalNames[n] = true
	}
	maps.Copy(reserved, globalNames)
}

// plainName is the name of a function without that of its library, as errors
// show it. A name too long for that is no function of a library, and isn't gone
// through: a script may have one of 60,000 bytes, in each of its errors.
func plainName(name string) string {
	if len(name) > nameBytesMax {
		return shown(name)
	}
	return name[strings.LastIndexByte(name, '.')+1:]
}

// The same functions serve all Lua states: they have no variables.
var sharedFunctions = func() map[string]*lua.LFunction {
	out := map[string]*lua.LFunction{}
	for _, m := range []map[string]lua.LGFunction{baseFunctions, ownFunctions} {
		for n, f := range m {
			out[n] = goFunction(f)
		}
	}
	for l, lb := range libraries {
		for n, f := range lb.functions {
			out[l+"."+n] = goFunction(f)
		}
	}
	return out
}()

// stringMethods is what s:method() finds.
var stringMethods = func() map[string]*lua.LFunction {
	out := map[string]*lua.LFunction{}
	for n := range libraries["string"].functions {
		out[n] = sharedFunctions["string."+n]
	}
	return out
}()

// stringIndex is s[k] of a string. It is no table, which gopher-lua would look k
// up in for one instruction, however long k is.
func stringIndex(L *lua.LState) int {
	x := execOf(L)
	k := L.Get(2)
	x.must(x.Steps(lookupSteps))
	x.key(k)
	if s, ok := k.(lua.LString); ok {
		if f := stringMethods[string(s)]; f != nil {
			return luastd.Push(L, f)
		}
	}
	return luastd.Push(L, lua.LNil)
}

// sandbox fills the empty Lua state of a program. Functions are constants of the
// code; what it looks up as globals are libraries and objects.
func (p *program) sandbox() {
	L := p.x.L
	for _, n := range slices.Sorted(maps.Keys(libraries)) {
		l := libraries[n]
		t := p.x.store.NewTable(0, len(l.functions))
		for _, f := range slices.Sorted(maps.Keys(l.functions)) {
			if !p.x.limits.lacks(n + "." + f) {
				sure(t.SetString(f, sharedFunctions[n+"."+f]))
			}
		}
		for _, f := range slices.Sorted(maps.Keys(l.numbers)) {
			sure(t.SetString(f, lua.LNumber(l.numbers[f])))
		}
		t.Freeze()
		p.libraries[n] = t
	}
	if !p.x.limits.has(quirkNoModules) {
		p.openModules()
	}
	L.G.Global.Metatable = globalMeta
	for _, v := range []lua.LValue{lua.LNil, lua.LTrue, lua.LNumber(0), sharedFunctions["type"]} {
		L.SetMetatable(v, otherMeta)
	}
	L.SetMetatable(lua.LString(""), stringMeta)
}

// globalMeta makes objects and libraries globals. There are no others, so that
// all assignments come here, too.
var globalMeta = func() *lua.LTable {
	t := &lua.LTable{Metatable: lua.LNil}
	t.RawSetString("__index", goFunction(func(L *lua.LState) int {
		x := execOf(L)
		name := L.Get(2).String()
		if len(name) > nameBytesMax { // to look it up would take as long as it is
			return luastd.Push(L, lua.LNil)
		}
		if o := x.roots.named(name); o != nil {
			if o.migrating {
				x.useMigrating(o)
			}
			return luastd.Push(L, o.table.UserData())
		}
		if l := x.prog.libraries[name]; l != nil {
			return luastd.Push(L, l.UserData())
		}
		return luastd.Push(L, lua.LNil)
	}))
	t.RawSetString("__newindex", goFunction(func(L *lua.LState) int {
		throwf(L, "assignment to global '%s'; keep data in self", shown(L.Get(2).String()))
		return 0
	}))
	return t
}()

// alternatives are names of Lua, of whatever version, that replicated code has not,
// and what there is instead. Reading one gives nil, as libraries look which Lua they
// run in; calling one is an error that says so.
var alternatives = map[string]string{
	"os": "use now()", "os.time": "use now()", "os.clock": "use now()", "os.date": "format now() at the client", "os.getenv": "pass it as an argument", "os.exit": "use error()",
	"io": "do it in a local method", "debug": "there is nothing in its place", "package": "deploy scripts together", "require": "deploy scripts together",
	"load": "deploy the code", "loadstring": "deploy the code", "loadfile": "deploy the code", "dofile": "deploy the code",
	"coroutine": "write a function", "collectgarbage": "leave it out", "getfenv": "leave it out", "setfenv": "leave it out", "newproxy": "use a table", "module": "use local functions", "gcinfo": "leave it out",
	"sleep": "use after()", "every": "use after()", "_G": "keep data in self", "_VERSION": "leave it out",
	"string.dump": "leave it out", "math.randomseed": "random() is seeded by the log", "table.foreach": "use pairs", "table.foreachi": "use ipairs", "table.setn": "leave it out",
	"rawlen": "use #", "utf8": "do it in a local method", "bit32": "do it in a local method", "_ENV": "leave it out",
	"table.unpack": "use unpack", "table.pack": "write {...}", "table.move": "use a loop",
	"math.type": "all numbers are floats", "math.tointeger": "use math.floor", "string.gfind": "use string.gmatch",
	"string.pack": "do it in a local method", "string.unpack": "do it in a local method",
}

// Missing says what to do about a name of Lua that replicated code has not: a
// global, or "os.time" and its like. Empty: it has it, or Lua has not.
func Missing(name string) string {
	if hint := alternatives[name]; hint != "" {
		return name + ": not available in replicated code; " + hint
	}
	return ""
}

// missingFunction stands for a field of a table that replicated code has not, such
// as os.time, so that a library may keep it and never call it.
func missingFunction(table, name string) lua.LValue {
	hint := Missing(table + "." + name)
	if hint == "" {
		hint = table + "." + name + ": not available in replicated code; " + alternatives[table]
	}
	return &lua.LFunction{IsG: true, Env: missingEnv, GFunction: func(L *lua.LState) int {
		throwf(L, "%s", hint)
		return 0
	}}
}

// missingEnv marks the functions that missingFunction makes: no two are the same
// value, whether or not they are of one name.
var missingEnv = &lua.LTable{Metatable: lua.LNil}

func isMissing(v lua.LValue) bool {
	f, ok := v.(*lua.LFunction)
	return ok && f.Env == missingEnv
}

// IsGlobal says whether scripts have a global of that name that is no object.
func IsGlobal(name string) bool { return globalNames[name] }

// Functions are the names of the functions that replicated code may call.
func Functions() []string { return slices.Sorted(maps.Keys(sharedFunctions)) }

// IsLibrary says whether table is a library of replicated code, and whether it has
// a function or number of that name.
func IsLibrary(table, name string) (library, has bool) {
	l, ok := libraries[table]
	return ok, ok && (l.functions[name] != nil || l.numbers[name] != 0)
}
