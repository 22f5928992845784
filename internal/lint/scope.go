package lint

import (
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
)

// This file describes the variables and functions that are in scope during the walk.

type local struct {
	name   string
	n      int          // unique within the script
	fn     *checkedFunc // the declaring function
	object *checked     // set if the variable holds an object definition
	body   *checkedFunc // set if the variable holds a local function
	holds  statePlace   // set if the variable is self or is derived from the state
	// function is set if the variable is declared with a function, in either form.
	function *ast.FunctionExpr
	// field is the name of the field that the variable was read from, if any.
	field string
	// global is the global that the variable was read from, if any; see globalPath.
	global string
	// imported is set if the variable holds a module, or one of its fields.
	imported moduleField
	// These are set if the variable holds X.replicated or X.query:
	methodsOf *checked
	kind      command.MethodKind

	// These serve a fieldReader.
	firstValue
	uses []fieldUse // of a parameter
}

// A checkedFunc is a function in the script, or the top-level chunk.
type checkedFunc struct {
	outer  *checkedFunc
	method command.MethodKind // 0 for a helper or the chunk
	name   string             // the method's name
	of     string             // the variable that the method is defined on
	object *checked
	chunk  bool
	helper bool           // it is declared with "local function", so its uses are tracked
	inner  []*checkedFunc // nested functions
}

func (f *checkedFunc) title() string { return f.object.name + ":" + f.name }

// context returns the kind and object of the enclosing method.
func (f *checkedFunc) context() (command.MethodKind, *checked) {
	m := f.within()
	return m.method, m.object
}

// within returns the innermost method that is f or encloses f. If there is none, it
// returns an empty checkedFunc.
func (f *checkedFunc) within() *checkedFunc {
	for ; f != nil; f = f.outer {
		if f.method != 0 {
			return f
		}
	}
	return &checkedFunc{}
}

const (
	kindInit    = command.MethodKind(100)
	kindMigrate = command.MethodKind(101)
	// kindUntracked stands for the users of a function that are no known method: the top level, and
	// the functions that it creates, which anybody may call.
	kindUntracked = command.MethodKind(102)
)

func (c *checker) find(name string) *local {
	for i := len(c.vars) - 1; i >= 0; i-- {
		if l := c.vars[i]; l.name == name {
			return l
		}
	}
	return nil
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
