// Package luastd has what Lua code does with numbers and text: operators,
// tostring and tonumber, string and math. Replicated code and client code have the
// same functions, so that a key that is built on one side is found on the other.
//
// internal/lua/lualib calculates; this package takes arguments from a Lua state and
// gives results to it. What differs between the two sides is a Host: what work
// costs, and how errors and tables look.
package luastd

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/lualib"
)

// Host is the side on which a function runs.
type Host interface {
	lualib.Meter
	// Call is lua.LState.Call.
	Call(nargs, nresults int)
	// Place returns "script:line: " for a level of the stack, or "" if it is not a Lua function.
	Place(level int) string
	// Memory charges for what isn't a string.
	Memory(bytes int) error
	// Must raises an error of lualib or of the budget; nil is none.
	Must(err error)
	// Raise raises a value, Throw a message with its place in the script.
	Raise(v lua.LValue)
	Throw(format string, args ...any)
	// Blame is Throw for an operand of the operator that runs, which it names: see
	// luacode.Operand.
	Blame(operand int, format string, args ...any)
	// BadArgument raises Lua's error for argument n.
	BadArgument(n int, text string)
	// TypeName is what type() says of v.
	TypeName(v lua.LValue) string
	// Show is tostring of a value that has no text of its own.
	Show(v lua.LValue) string
	// Metamethod is what the metatable of v has for event, or LNil.
	Metamethod(v lua.LValue, event string) lua.LValue
	// Index is t[k] of a table.
	Index(t, k lua.LValue) lua.LValue
	// Iterator makes a function that keeps its place between calls.
	Iterator(f Function) lua.LValue
}

const (
	TextSteps   = 4       // charged for a number that becomes a text or the reverse
	TextBytes   = 16      // bytes of a text that a loop goes through for a step
	mathSteps   = 10      // charged for a function of a number: some take a microsecond
	powerSteps  = 4       // charged for a power
	CallSteps   = 4       // charged for a call that no instruction of the script makes, such as that of a metamethod
	gmatchSteps = 16      // charged for an iterator of gmatch
	GmatchBytes = 1 << 10 // that it takes: it has its captures and sets in it

	// NumberTextMax is how long a number's text is at most.
	NumberTextMax = 24
)

// Function is a library function. It returns how many results it has pushed.
type Function func(h Host, l *lua.LState) int

// Library is functions for the Lua states of one side, by name.
type Library map[string]lua.LGFunction

func library(host func(*lua.LState) Host, functions map[string]Function) Library {
	out := Library{}
	for name, f := range functions {
		out[name] = func(l *lua.LState) int { return f(host(l), l) }
	}
	return out
}

// Strings is the string library.
func Strings(host func(*lua.LState) Host) Library { return library(host, stringFunctions) }

// Math is the math library, but for random numbers.
func Math(host func(*lua.LState) Host) Library { return library(host, mathFunctions) }

// Basics are assert, error, select, tostring and tonumber, and these operators: ".." of two and more
// values; "%" and "^"; "add", "sub", "mul", "div" and "unm" for operands of which
// one is no number; "for", which makes a number of a bound: (value, what it is).
func Basics(host func(*lua.LState) Host) Library {
	return library(host, map[string]Function{
		"assert": assert, "error": raise, "select": choose, "tostring": toString, "tonumber": toNumber,
		"..": concat, "for": bound,
		"%": arithmetic("__mod", 0, lualib.Modulo), "^": arithmetic("__pow", powerSteps, lualib.Pow),
		"add": arithmetic("__add", 0, func(a, b float64) float64 { return a + b }),
		"sub": arithmetic("__sub", 0, func(a, b float64) float64 { return a - b }),
		"mul": arithmetic("__mul", 0, func(a, b float64) float64 { return a * b }),
		"div": arithmetic("__div", 0, func(a, b float64) float64 { return a / b }),
		"unm": negate,
	})
}

// call leaves the one result of f on the stack.
func call(h Host, l *lua.LState, f lua.LValue, args ...lua.LValue) {
	h.Must(h.Steps(CallSteps))
	l.Push(f)
	for _, a := range args {
		l.Push(a)
	}
	h.Call(len(args), 1)
}

// Push pushes the results of a function and returns how many they are.
func Push(l *lua.LState, values ...lua.LValue) int {
	for _, v := range values {
		l.Push(v)
	}
	return len(values)
}

// Pop takes the last value from the stack.
func Pop(l *lua.LState) lua.LValue {
	v := l.Get(-1)
	l.Pop(1)
	return v
}

// WrongType raises Lua's error for an argument of another type.
func WrongType(h Host, l *lua.LState, n int, want string) {
	got := "no value"
	if l.GetTop() >= n {
		got = h.TypeName(l.Get(n))
	}
	h.BadArgument(n, want+" expected, got "+got)
}

// Any refuses a missing argument.
func Any(h Host, l *lua.LState, n int) lua.LValue {
	if l.GetTop() < n {
		h.BadArgument(n, "value expected")
	}
	return l.Get(n)
}

// Operand is the number that v is or, as a string, spells; reading a string is
// charged, however the number is used.
func Operand(h Host, v lua.LValue) (float64, bool) {
	switch v := v.(type) {
	case lua.LNumber:
		return float64(v), true
	case lua.LString:
		f, ok, err := lualib.ReadNumber(h, string(v))
		h.Must(err)
		return f, ok
	}
	return 0, false
}

// Number is an argument that is a number or spells one.
func Number(h Host, l *lua.LState, n int) float64 {
	f, ok := Operand(h, l.Get(n))
	if !ok {
		WrongType(h, l, n, "number")
	}
	return f
}

// Int is an argument that Lua would convert to an integer, cut off at the ends of
// int64 the same way on every architecture.
func Int(h Host, l *lua.LState, n int) int64 { return lualib.ClampInt(Number(h, l, n)) }

// OptInt is Int, or def where there is no argument.
func OptInt(h Host, l *lua.LState, n int, def int64) int64 {
	if l.Get(n) == lua.LNil {
		return def
	}
	return Int(h, l, n)
}

// String is an argument that is a string or a number.
func String(h Host, l *lua.LState, n int) string {
	switch v := l.Get(n).(type) {
	case lua.LString:
		return string(v)
	case lua.LNumber:
		h.Must(h.Steps(TextSteps))
		return lualib.FormatNumber(float64(v))
	}
	WrongType(h, l, n, "string")
	return ""
}

// Text is the text of a string or a number as .. joins it.
func Text(v lua.LValue) (string, bool) {
	switch v := v.(type) {
	case lua.LString:
		return string(v), true
	case lua.LNumber:
		return lualib.FormatNumber(float64(v)), true
	}
	return "", false
}
