package lint

import (
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// This file describes the variables and functions that are in scope during the walk.

type local struct {
	name   string
	n      int          // unique within the script
	fn     *checkedFunc // the declaring function
	object *checked     // set if the variable holds an object definition
	body   *checkedFunc // set if the variable holds a local function
	holds  statePlace   // set if the variable is self or is derived from the state
	copy   *stateCopy   // set if the variable holds what client code read from an object
	loops  int          // for a copy: the number of loops around the declaration
	// function is set if the variable is declared with a function, in either form.
	function *ast.FunctionExpr
	// constructed is set if the variable is declared with a table constructor.
	constructed bool
	// keeps is true if the script's top level stored a stateful iterator in the variable.
	keeps bool
	// builtin is set if the variable holds a built-in function or library; see builtinName.
	builtin string
	// unavailable is the error for calling the variable, if it holds a function that replicated code
	// lacks. Any other use clears it, because that may be a test, as in "if f then".
	unavailable string
	// transparent is set if the variable always holds the built-in of the same name, so that its uses
	// are checked as uses of that.
	transparent bool
	// imported is set if the variable holds a module, or one of its fields.
	imported moduleField
	// These are set if the variable holds X.replicated or X.query:
	methodsOf *checked
	kind      command.MethodKind
}

// A checkedFunc is a function in the script, or the top-level chunk.
type checkedFunc struct {
	outer  *checkedFunc
	method command.MethodKind // 0 for a helper or the chunk
	name   string             // the method's name
	of     string             // the variable that the method is defined on
	object *checked
	chunk  bool
	// literal is true for a function expression, as opposed to a function statement.
	literal bool
	inner   []*checkedFunc    // nested functions
	invokes []*checkedFunc    // the local functions and function expressions that it calls directly
	uses    []moduleField     // the fields of modules that it refers to
	stored  map[string]bool   // see noteFunctionField
	syntax  *ast.FunctionExpr // nil for the chunk

	// For a helper; see followHelpers:
	user        *checkedFunc // the method as part of which it is checked, if any
	mentions    int          // how often the script refers to it
	directCalls int          // how many of those references call it
	receives    []statePlace // the state that all those calls pass

	// For finding lost changes:
	params  []*local // without the one that receives the object
	results firstResults
	client  bool // it is a chunk of client code, or a function in one
	copies  []*stateCopy
	loops   int      // the number of loops around the current statement
	testing bool     // the current expression is a condition, or the range of a loop
	indexed ast.Expr // the table of the innermost field access
}

func (f *checkedFunc) title() string { return f.object.name + ":" + f.name }

// context returns the kind and object of the enclosing method.
func (f *checkedFunc) context() (command.MethodKind, *checked) {
	m := f.within()
	return m.method, m.object
}

// within returns the innermost method that is f, encloses f or is its user. If there is none, it
// returns an empty checkedFunc.
func (f *checkedFunc) within() *checkedFunc {
	for ; f != nil; f = f.outer {
		if f.method != 0 {
			return f
		}
		if f.user != nil {
			return f.user
		}
	}
	return &checkedFunc{}
}

const (
	kindInit    = command.MethodKind(100)
	kindMigrate = command.MethodKind(101)
)

func (c *checker) find(name string) *local {
	for i := len(c.vars) - 1; i >= 0; i-- {
		if l := c.vars[i]; l.name == name && !l.transparent {
			return l
		}
	}
	return nil
}

// repeatsBuiltin reports whether "local name = value" only makes a built-in name local, as scripts
// do in their first lines. Check has always accepted any use of such a variable.
func (c *checker) repeatsBuiltin(name string, value ast.Expr) bool {
	id, ok := value.(*ast.IdentExpr)
	if !ok || id.Value != name || c.dry || c.usualFormOnly || !c.fn.chunk || c.find(name) != nil {
		return false
	}
	return name != "require" && name != "object" && (luafsm.IsGlobal(name) || missing(name) != "")
}

func (c *checker) declare(name string, line int) *local {
	if line > 0 {
		c.note(name, line)
	}
	c.declared++
	l := &local{name: name, n: c.declared, fn: c.fn}
	c.vars = append(c.vars, l)
	return l
}
