package lint

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/luafsm"
)

// This file warns of values that Lua evaluates and then discards.

// commaAdvice is for the usual cause of a surplus value, as in self.limit = 10,000.
const commaAdvice = "; write a number without commas, and with a point before its fraction"

// surplusValues reports an assignment that has more values than targets.
func (c *checker) surplusValues(targets int, values []ast.Expr) {
	if len(values) <= targets {
		return
	}
	last, surplus := values[targets-1], values[targets]
	call, isCall := last.(*ast.FuncCallExpr)
	switch {
	case isCall && c.builtinName(call.Func) == "object":
		c.ignore("object", call.Line(), `the value after the call to object is ignored; options go inside its parentheses: object("name", {...})`)
	case literalType(surplus) == "number" && c.hasTightComma(surplus.Line()):
		c.loseValue(surplus, "the number after the comma is not assigned to anything"+commaAdvice)
	default:
		c.ignore("", surplus.Line(), fmt.Sprintf("value #%d is not assigned to anything", targets+1))
	}
}

// splitNumbers reports a table constructor such as {limit = 10,000}, in which a number follows a
// named one without a space.
func (c *checker) splitNumbers(e *ast.TableExpr) {
	var suspects []ast.Expr
	for i, f := range e.Fields {
		if f.Key != nil {
			continue
		}
		if i == 0 || literalType(f.Value) != "number" || !endsInNumeral(e.Fields[i-1].Value) || !c.hasTightComma(f.Value.Line()) {
			return // the table really has a list
		}
		if e.Fields[i-1].Key != nil {
			suspects = append(suspects, f.Value)
		}
	}
	for _, number := range suspects {
		c.loseValue(number, "the number after the comma becomes an entry of its own"+commaAdvice)
	}
}

// tightComma matches a comma between two digits.
var tightComma = regexp.MustCompile(`\d,\d`)

// hasTightComma reports whether a line of the script has one.
func (c *checker) hasTightComma(line int) bool {
	if c.tightCommas == nil {
		c.tightCommas = map[int]bool{}
		for i, text := range strings.Split(c.src.Text(), "\n") {
			if tightComma.MatchString(text) {
				c.tightCommas[i+1] = true
			}
		}
	}
	return c.tightCommas[line]
}

// LostValuesIn returns the warnings of splitNumbers about an expression, such as an argument.
func LostValuesIn(expression string) []luafsm.Finding {
	never := func(_, _ string) bool { return false }
	return LostChanges("return "+expression, noObject, never)
}

// endsInNumeral reports whether e is a literal number, or arithmetic whose last operand is one.
func endsInNumeral(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.UnaryMinusOpExpr:
		return endsInNumeral(e.Expr)
	case *ast.ArithmeticOpExpr:
		return endsInNumeral(e.Rhs)
	}
	return literalType(e) == "number"
}

// loseValue is like ignore, for a warning that client code gets too.
func (c *checker) loseValue(value ast.Expr, text string) {
	if !c.dry {
		f := luafsm.Finding{File: c.src.Name, Line: value.Line(), Col: 1, Text: text}
		c.ignored, c.lostValues = append(c.ignored, f), append(c.lostValues, f)
	}
}

// laterMetamethods lists the metamethods of later versions of Lua. Neither runtime calls them.
var laterMetamethods = []string{"__len", "__pairs", "__ipairs", "__gc", "__close", "__idiv"}

// laterMetamethod reports a field that is named after one of them.
func (c *checker) laterMetamethod(name string, line int) {
	if slices.Contains(laterMetamethods, name) {
		c.ignore(name, line, name+" has no effect: Lua 5.1 does not call this metamethod for a table")
	}
}

func (c *checker) laterMetamethodKey(key ast.Expr) {
	if k, ok := key.(*ast.StringExpr); ok {
		c.laterMetamethod(k.Value, k.Line())
	}
}

// discardedSelf reports self = {...} in a method, which replaces only the variable. It accepts a
// variable that merely moves to a part of the state.
func (c *checker) discardedSelf(id *ast.IdentExpr, l *local, value ast.Expr) {
	if id.Value == "self" && l.fn.method != 0 && value != nil && !(rootName(value) == "self" || c.placeOf(value).known()) {
		c.ignore("self", id.Line(), "assigning to self does not change the object; assign to its fields")
	}
}

// discardedResult reports an init or migrate that returns a value as if it were the state, or as if
// it could fail the deploy.
func (c *checker) discardedResult(s *ast.ReturnStmt) {
	f := c.fn
	if f.method != kindInit && f.method != kindMigrate || len(s.Exprs) == 0 {
		return
	}
	_, isFalse := s.Exprs[0].(*ast.FalseExpr)
	variable, _ := s.Exprs[0].(*ast.IdentExpr)
	switch {
	case len(s.Exprs) > 1 && (isFalse || isNil(s.Exprs[0])), isFalse && !(f.method == kindMigrate && f.object.has("stepwise")):
		c.ignore("return", s.Line(), fmt.Sprintf("this result does not make %s fail; call error instead", f.name))
	case isFalse:
		c.ignore("return", s.Line(), "this result ends the migration as a success; call error to fail, or return nil to finish")
	case f.method == kindMigrate && f.object.has("stepwise"): // it returns its cursor
		if len(s.Exprs) > 1 {
			c.ignore("return", s.Line(), "only the first result of migrate is kept as the cursor; return one table that holds the values")
		}
	case literalType(s.Exprs[0]) == "table", f.method == kindInit && variable != nil && variable.Value != "self":
		c.ignore("return", s.Line(), fmt.Sprintf("the result of %s is ignored; assign to the fields of self", f.name))
	}
}

// aboutResult matches the warnings of discardedResult.
var aboutResult = regexp.MustCompile(`^this result |^the result of (init|migrate) `)

// Discarded returns the warnings about what init and migrate returned in a trial, except for the
// functions whose source has already caused such a warning.
func Discarded(t *luafsm.Trial, warnings []luafsm.Finding) (out []luafsm.Finding) {
	for _, d := range t.Discarded {
		covers := func(w luafsm.Finding) bool {
			return w.File == d.File && d.Line <= w.Line && w.Line <= d.LastLine && aboutResult.MatchString(w.Text)
		}
		if !slices.ContainsFunc(warnings, covers) {
			out = append(out, d.Finding)
		}
	}
	return out
}
