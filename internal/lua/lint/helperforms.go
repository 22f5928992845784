package lint

import (
	"github.com/yuin/gopher-lua/ast"
)

// This file follows the top-level helpers that are not written as "local function f": those that
// are assigned to a variable, or to a field of a local table. Check has always accepted whatever
// they do, so the resulting findings are only warnings.

// A helperPlace is a top-level variable, or a field of the table in one.
type helperPlace struct {
	variable int    // see local.n
	field    string // empty for the variable itself
}

// assignedHelpers is what the first pass learns about such helpers.
type assignedHelpers struct {
	values  map[helperPlace][]ast.Expr // all that each place is given
	places  map[ast.Expr]helperPlace   // by value
	targets map[ast.Expr]bool          // the expressions that are assigned to, which is no use of a helper
	named   map[helperPlace]*local     // stands for each helper in checker.refs; reset for each pass
}

// helperPlaceOf returns the place that a variable or its field denotes, if the variable is declared
// at the top level and holds neither an object's definition nor the module's own table.
func (c *checker) helperPlaceOf(variable ast.Expr, field string) (helperPlace, bool) {
	id, ok := variable.(*ast.IdentExpr)
	if !ok {
		return helperPlace{}, false
	}
	l := c.find(id.Value)
	if l == nil || !l.fn.chunk || l.body != nil || l.object != nil || l.methodsOf != nil {
		return helperPlace{}, false
	}
	return helperPlace{l.n, field}, field == "" || !c.isReturned(l.name)
}

// noteHelperValue records, in the first pass, that a variable or its field is given a value, which
// is nil if it is unknown. The fields of a table constructor count too.
func (c *checker) noteHelperValue(variable ast.Expr, field string, value ast.Expr) {
	place, ok := c.helperPlaceOf(variable, field)
	if !ok || !c.dry || c.usualFormOnly {
		return
	}
	h := &c.assignedHelpers
	h.values[place] = append(h.values[place], value)
	if _, isFunction := value.(*ast.FunctionExpr); isFunction && c.fn.chunk {
		h.places[value] = place
	}
	if table, ok := value.(*ast.TableExpr); ok && field == "" {
		for _, f := range table.Fields {
			if k, ok := f.Key.(*ast.StringExpr); ok {
				c.noteHelperValue(variable, k.Value, f.Value)
			}
		}
	}
}

// noteHelperTarget is noteHelperValue for the target of an assignment.
func (c *checker) noteHelperTarget(target, value ast.Expr) {
	field, ok := target.(*ast.AttrGetExpr)
	if !ok {
		c.noteHelperValue(target, "", value)
	} else if k, ok := field.Key.(*ast.StringExpr); ok && c.dry {
		c.assignedHelpers.targets[target] = true
		c.noteHelperValue(field.Object, k.Value, value)
	}
}

// helperAt returns the helper that a place holds, or nil unless the place is given exactly one
// value, which is a function other than a method.
func (c *checker) helperAt(place helperPlace) *local {
	h := &c.assignedHelpers
	if c.dry || len(h.values[place]) != 1 || len(h.values[helperPlace{variable: place.variable}]) != 1 {
		return nil
	}
	f, _ := h.values[place][0].(*ast.FunctionExpr)
	if _, isMethod := c.asMethod[f]; f == nil || isMethod || h.places[f] != place {
		return nil
	}
	if h.named[place] == nil { // a use may come before the definition
		h.named[place] = &local{body: &checkedFunc{}}
	}
	return h.named[place]
}

// useAssignedHelper records that the current function refers to the helper in a variable or in its
// field, if there is one. The expression e denotes that helper; it is nil for a call with a colon.
func (c *checker) useAssignedHelper(e, variable ast.Expr, field string) {
	if place, ok := c.helperPlaceOf(variable, field); ok && !c.assignedHelpers.targets[e] {
		if l := c.helperAt(place); l != nil {
			c.useHelper(e, l)
		}
	}
}

// useHelper records that the current function refers to the helper l, in the expression e.
func (c *checker) useHelper(e ast.Expr, l *local) {
	l.body.mentions++
	if e != nil {
		c.bodies[e] = l.body
	}
	if c.refs[c.fn] == nil {
		c.refs[c.fn] = map[*local]bool{}
	}
	c.refs[c.fn][l] = true
}
