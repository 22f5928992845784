// Package luacode compiles Lua 5.1, plus the goto of 5.2, from gopher-lua's syntax tree to
// gopher-lua's bytecode.
//
// gopher-lua's own compiler miscompiles valid programs. It does so identically on every
// node, so no digest would reveal it: see the comment of package luafsm.
//
// # Guarantees
//
// Compiled code behaves as in Lua 5.1: each variable has one register, expressions and
// assignments are evaluated in the same order, and a closure sees the variables that it
// captured. The same source compiles to the same code on every platform. Compile errors are
// of type *Error and have a line number.
//
// # Caller's obligations
//
// A Dialect defines the operators for the environment in which the code runs: replicated
// methods need bounded, metered ones, and client code needs ones for its own tables. Errors
// must be caught with this package's PCall, to keep closures correct.
//
// # Where to start reading
//
// Start with Compile, then function.go (registers and variables), expr.go and stmt.go.
// private.go accesses gopher-lua's unexported fields.
package luacode

import (
	"fmt"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// A Dialect supplies the environment-specific parts of the language. Its functions are
// embedded in the code as constants, and called instead of or in addition to instructions.
type Dialect struct {
	// Table builds a table from a constructor. Its first Lua argument is a layout string
	// with one letter per field (see Item), and the fields' keys and values follow.
	Table lua.LValue
	// More adds further fields of a long constructor. Its Lua arguments are the table and
	// the number of list items so far, followed by Table's arguments. It returns nothing.
	More lua.LValue
	// Concat implements the .. operator for two or more operands.
	Concat lua.LValue
	// Bound converts a bound of a numeric for loop to a number. Its Lua arguments are the
	// value and a description for error messages.
	Bound lua.LValue

	// Operators optionally overrides + - * / % ^ # == < <= > >=. A comparison ignores the
	// override and uses the VM's instruction if either operand cannot be a long string.
	Operators map[string]lua.LValue

	// Closure is called with each newly created function. Rest is called wherever the code
	// copies any number of values from "..." or from a call, and must return its arguments.
	// Both may be nil.
	Closure, Rest lua.LValue

	// Tail, if not nil, is called without arguments before each tail call.
	Tail lua.LValue

	// Receiver is called before a method call, with the receiver and the method's name. It
	// returns the receiver, or raises a clearer error than the call would.
	//
	// Target does the same for writes. It is called before an assignment to x.y.z, and
	// before x or x.y is passed to a function in Writers. Its arguments are x, which may be
	// any expression, and the path.
	//
	// Receiver and Target may be nil.
	Receiver, Target lua.LValue

	// Known returns the constant value of table.name. If table is "", it looks up name as a
	// global. It must return nil for any value that scripts can change.
	Known func(table, name string) lua.LValue

	// Arg enables Lua 5.0's implicit "arg" table in vararg functions that do not use "...".
	Arg bool

	// Uses makes the code record the information that UseOf reports.
	Uses bool
}

// Writers are the functions whose only purpose is to modify their first argument.
var Writers = map[string]bool{"rawset": true, "table.insert": true, "table.remove": true, "table.sort": true}

// These letters make up a constructor's layout.
const (
	Item = 'i' // a value for the next index
	Pair = 'p' // a key and its value
	Rest = 'r' // all remaining values, for the next indexes
)

// These limits apply per function. An instruction has 8 bits for a register.
const (
	RegistersMax = 200
	UpvaluesMax  = 60
	jumpMax      = 1<<17 - 1
	tableMax     = 20  // constructor fields passed in one call
	shortText    = 256 // strings shorter than this may be compared by an instruction
)

// An Error is an error in the source that the parser does not detect.
type Error struct {
	Line int
	Text string
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Text) }

// Compile compiles a chunk to a function, without modifying the syntax tree. If the chunk's
// tokens are given, run-time errors include column numbers.
func Compile(chunk []ast.Stmt, tokens []ast.Token, name string, d *Dialect) (proto *lua.FunctionProto, err error) {
	defer func() {
		switch v := recover().(type) {
		case nil:
		case *Error:
			err = v
		default: // a bug in the compiler or the dialect
			panic(v)
		}
	}()
	if err := Incompatible(); err != nil {
		return nil, err
	}
	last := 0
	if n := len(chunk); n > 0 {
		last = max(chunk[n-1].Line(), chunk[n-1].LastLine())
	}
	f := newFunction(nil, d, name)
	f.places = placesOf(chunk, tokens)
	f.proto.IsVarArg = lua.VarArgIsVarArg
	f.body(chunk, last)
	return f.proto, nil
}

// IsLocalFunction reports whether s is "local function f", where f is in scope in the body,
// rather than "local f = function". Their syntax trees differ only in LastLine.
func IsLocalFunction(s *ast.LocalAssignStmt) bool {
	if len(s.Names) != 1 || len(s.Exprs) != 1 || s.LastLine() == 0 {
		return false
	}
	_, ok := s.Exprs[0].(*ast.FunctionExpr)
	return ok
}
