package dialect

import (
	"cmp"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/luafsm"
)

// guard returns a Lua function that calls its first argument and rewords any operator error
// (see func named). A non-empty traceback is attached to errors as a placeholder, which
// saves PCall the cost of building the real traceback.
func guard(traceback string) *lua.LFunction {
	return GoFunction(func(l *lua.LState) int {
		l.Panic = func(l *lua.LState) {
			panic(&lua.ApiError{Type: lua.ApiErrorRun, Object: named(l, l.Get(-1)), StackTrace: traceback})
		}
		l.Call(l.GetTop()-1, lua.MultRet)
		return l.GetTop()
	})
}

// Traced and Untraced call their first argument, and reword the errors of operators. Only the first
// builds a traceback.
var Traced, Untraced = guard(""), guard("none")

// machineError matches gopher-lua's operator errors, including their source position.
var machineError = lazyregexp.New(`(?s)^(\S+:\d+:) (?:attempt to index a non-table object\((\w+)\) with key .*|cannot perform \w+ operation between (\w+) and (\w+)|` +
	`attempt to (call) a non-function object|__unm (undefined)|(attempt to compare \w+ with \w+))$`)

// named rewords a gopher-lua operator error to match the error in replicated code, which
// names the offending operand and its position.
func named(l *lua.LState, v lua.LValue) lua.LValue {
	text, _ := v.(lua.LString)
	m := machineError.FindStringSubmatch(string(text))
	if m == nil {
		return v
	}
	operand, message := 1, ""
	switch {
	case m[2] != "":
		message = "attempt to index a " + m[2] + " value"
	case m[3] == "number":
		operand, message = 2, "attempt to perform arithmetic on a "+m[4]+" value"
	case m[3] != "":
		message = "attempt to perform arithmetic on a " + m[3] + " value"
	case m[5] != "":
		operand, message = luacode.Called, "attempt to call a "+luatext.TypeName(luacode.Operated(l))+" value"
	case m[6] != "":
		message = "attempt to perform arithmetic on a " + luatext.TypeName(luacode.Operated(l)) + " value"
	default:
		operand = luastd.ComparedNil(m[7])
		message = m[7]
		if operand == 0 {
			return v
		}
	}
	at, what := luacode.Operand(l, operand)
	if name := luacode.NameIn(what); operand == luacode.Called && strings.HasPrefix(name, "table.") { // suggest a replacement for a function from another Lua version
		if _, use, ok := strings.Cut(luafsm.Missing(name), "; "); ok {
			what += "; " + use
		}
	}
	return lua.LString(cmp.Or(at, m[1]+" ") + message + what)
}
