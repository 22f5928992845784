package vm

import (
	"strings"

	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/internal/charge"
	lua "github.com/yuin/gopher-lua"
)

// Standard has the functions that need no object, by names such as "pairs" and "table.sort". All Lua states share them.
var Standard = func() map[string]*lua.LFunction {
	out := map[string]*lua.LFunction{}
	for prefix, functions := range map[string]map[string]lua.LGFunction{
		"": baseFunctions, "json.": jsonFunctions, "math.": luastd.Math(hostOf), "string.": luastd.Strings(hostOf), "table.": tableFunctions,
	} {
		for name, f := range functions {
			out[prefix+name] = GoFunction(f)
		}
	}
	return out
}()

var stringMethods = func() map[string]*lua.LFunction {
	out := map[string]*lua.LFunction{}
	for name, f := range Standard {
		if method, ok := strings.CutPrefix(name, "string."); ok {
			out[method] = f
		}
	}
	return out
}()

// plainName returns a function's name without its library prefix, for error messages. An
// overlong name cannot belong to a library function, so it is not searched. Otherwise a
// script could make each error scan 60,000 bytes without being charged.
func plainName(name string) string {
	if len(name) > NameBytesMax {
		return TruncateName(name)
	}
	return name[strings.LastIndexByte(name, '.')+1:]
}

// stringIndex implements s[k] for strings. It is a function rather than a table so that it
// can charge for a long k; a table lookup would always cost one instruction.
func stringIndex(L *lua.LState) int {
	x := ThreadOf(L)
	k := L.Get(2)
	x.Must(x.Steps(charge.LookupSteps))
	x.Key(k)
	if s, ok := k.(lua.LString); ok {
		if f := stringMethods[string(s)]; f != nil {
			return luastd.Push(L, f)
		}
	}
	return luastd.Push(L, lua.LNil)
}

// Alternatives suggests replacements for the standard names, from any Lua version, that
// replicated code lacks. Reading such a name yields nil, because libraries probe for names
// to detect the Lua version. Calling it raises an error with the suggestion.
var Alternatives = map[string]string{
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

// Missing returns the error message for a standard Lua name, such as "io" or "os.time",
// that replicated code lacks. It returns "" for any other name.
func MissingText(name string) string {
	if hint := Alternatives[name]; hint != "" {
		return name + ": not available in replicated code; " + hint
	}
	return ""
}

// MissingFunction returns a stub for an unavailable function such as os.time. The stub
// fails only when called, so a library can still keep a reference to it.
func MissingFunction(table, name string) lua.LValue {
	hint := MissingText(table + "." + name)
	if hint == "" {
		hint = table + "." + name + ": not available in replicated code; " + Alternatives[table]
	}
	return &lua.LFunction{IsG: true, Env: missingEnv, GFunction: func(L *lua.LState) int {
		Throwf(L, "%s", hint)
		return 0
	}}
}

// missingEnv marks the stubs from missingFunction, each of which is a distinct value.
var missingEnv = &lua.LTable{Metatable: lua.LNil}

func IsMissing(v lua.LValue) bool {
	f, ok := v.(*lua.LFunction)
	return ok && f.Env == missingEnv
}
