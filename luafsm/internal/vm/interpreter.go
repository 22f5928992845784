package vm

import (
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// An interpreter executes the bytecode of one program and describes its call stack. interp
// implements it from machine version 3 on, and gopherVM for earlier versions.
//
// In both implementations, library functions take their arguments from the stack of Thread.L,
// and errors are raised as gopher-lua panics.
type interpreter interface {
	// Call calls a function on the stack, like lua.LState.Call.
	Call(nargs, nresults int)
	// comparator returns a function that calls f for table.sort. It may empty Thread.L's stack.
	comparator(f lua.LValue) func(a, b lua.LValue) bool
	// runtimeError raises an error as gopher-lua's own operators do; see Thread.own.
	runtimeError(text string)
	// guard starts a protected call. The release method ends it, even after a failure.
	guard() checkpoint
	release(checkpoint)
	// forgetCalls clears the stack slots left by earlier calls, which would otherwise keep
	// deleted tables alive.
	forgetCalls()

	// Position returns the script and line of a level of the stack, numbered as for error().
	// The line is -1 for a Go function.
	Position(level int) (script string, line int)
	// Where returns "script:line: " for the innermost Lua function, or "" if there is none.
	Where() string
	// Operand describes an operand of the current instruction, like luacode.Operand.
	Operand(n int) (place, what string)
	// calledAs returns the name by which a script called the running library function, or "".
	calledAs() string
	// traceback lists the active Lua functions, innermost first.
	traceback() string
	// Walk calls c.note for each active Lua call, innermost first, including calls that tail
	// calls have replaced. It stops early if c.more, which runs before each frame, returns false.
	Walk(c stackReader)
}

// A stackReader is shown the active calls; see interpreter.walk.
type stackReader interface {
	Note(Activation)
	More() bool
}

// PlaceAt returns "script:line: " for a level of the stack, or "" if it is not a Lua function.
func PlaceAt(script string, line int) string {
	if line <= 0 {
		return ""
	}
	return fmt.Sprintf("%s:%d: ", script, line)
}

const tracebackLinesMax = 20

// tracebackLine formats one line of a traceback. name is empty if unknown.
func tracebackLine(script string, line, defined int, name string) string {
	switch {
	case name != "" && !strings.ContainsAny(name[:1], "(<") && name != "?" && name != "main chunk":
		return fmt.Sprintf("%s:%d: in function %s", script, line, TruncateName(name))
	case defined == 0:
		return fmt.Sprintf("%s:%d: in script", script, line)
	}
	return fmt.Sprintf("%s:%d: in function at line %d", script, line, defined)
}

// An Activation is a call of a Lua function.
type Activation struct {
	Fn   *lua.LFunction
	Self lua.LValue
}

const (
	// replacedMax limits the tail callers that are recorded per frame. It can be small,
	// because a loop of tail calls involves few distinct functions.
	replacedMax = 8
)
