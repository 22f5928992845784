package lint

import (
	"fmt"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
)

// This file warns of tables that Lua evaluates and then discards.

// discardedOptions reports: local X = object "x", {strict = true}.
func (c *checker) discardedOptions(s *ast.LocalAssignStmt) {
	if len(s.Exprs) <= len(s.Names) {
		return
	}
	call, isCall := s.Exprs[len(s.Names)-1].(*ast.FuncCallExpr)
	if isCall && c.builtinName(call.Func) == "object" {
		c.ignore("object", call.Line(), `the value after the call to object is ignored; options go inside its parentheses: object("name", {...})`)
	}
}

// discardedSelf reports self = {...} in a method, which replaces only the variable.
func (c *checker) discardedSelf(id *ast.IdentExpr, l *local, value ast.Expr) {
	if id.Value == "self" && l.fn.method != 0 && literalType(value) == "table" {
		c.ignore("self", id.Line(), "assigning to self does not change the object; assign to its fields")
	}
}

// discardedResult reports an init or migrate that returns a new table as if it were the state.
func (c *checker) discardedResult(s *ast.ReturnStmt) {
	f := c.fn
	if f.method == 0 || f.object == nil || len(s.Exprs) == 0 || literalType(s.Exprs[0]) != "table" {
		return
	}
	if f.name == "init" || f.name == "migrate" && !f.object.has("stepwise") { // a stepwise one returns its cursor
		if f.object.methods[f.name] != command.Replicated && f.object.methods[f.name] != command.QueryOnly {
			c.ignore("return", s.Line(), fmt.Sprintf("the result of %s is ignored; assign to the fields of self", f.name))
		}
	}
}
