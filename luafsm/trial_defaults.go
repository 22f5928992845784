package luafsm

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
)

// This file finds the fields that a script expects to be nil at times, so that an existing object may lack them.
// It knows a field by its name alone, since methods reach the state through many variables.

// defaults has the names of such fields. The entries of a table are named like the table, with eachEntry after that.
type defaults struct {
	optional      map[string]bool
	comparedFalse map[string]bool   // nil is no substitute for false in these
	aliases       map[string]string // the field that a local variable was last read from
	conditions    map[ast.Expr]bool // the expressions that only select a branch
}

const eachEntry = "[]"

// defaultsOf returns a function that reads a definition's script and its modules when it is first called.
func (m *Machine) defaultsOf(def *definition) func() defaults {
	names := map[string]bool{def.script: true}
	m.prog.modules.addRequired(names, def.script)
	scripts := slices.DeleteFunc(slices.Clone(m.code.scripts), func(s command.Script) bool { return !names[s.Name] })
	var d defaults
	return func() defaults {
		if d.optional != nil {
			return d
		}
		d = defaults{map[string]bool{}, map[string]bool{}, map[string]string{}, map[ast.Expr]bool{}}
		for _, s := range scripts {
			if src, failed := Parse(s); failed == nil {
				nodeVisitor(d.note).statements(src.Chunk)
			}
		}
		return d
	}
}

// allowsNil reports whether the code works without a value at a path, which begins with the object's name.
func (d defaults) allowsNil(path []lua.LValue, initiallyFalse bool) bool {
	last := len(path) - 1
	field, table := path[last].String(), "self"
	if last > 1 {
		table = path[last-1].String()
	}
	return d.optional[field] || d.optional[table+eachEntry] || (initiallyFalse && !d.comparedFalse[field])
}

func (d defaults) note(node any) {
	switch n := node.(type) {
	case *ast.FunctionExpr:
		clear(d.aliases)
	case *ast.LocalAssignStmt:
		for i, name := range n.Names {
			delete(d.aliases, name)
			if i < len(n.Exprs) {
				d.aliases[name] = d.fieldOf(n.Exprs[i])
			}
		}
	case *ast.IfStmt:
		d.conditions[n.Condition] = true
		d.noteFilling(n)
	case *ast.WhileStmt:
		d.conditions[n.Condition] = true
	case *ast.UnaryNotOpExpr:
		d.conditions[n.Expr] = true
	case *ast.LogicalOpExpr:
		d.noteLogical(n)
	case *ast.RelationalOpExpr:
		d.noteComparison(n.Lhs, n.Rhs)
		d.noteComparison(n.Rhs, n.Lhs)
	}
}

// noteLogical notes a default, as in self.tags or {}.
func (d defaults) noteLogical(e *ast.LogicalOpExpr) {
	if d.conditions[e] {
		d.conditions[e.Lhs] = true
		d.conditions[e.Rhs] = true
		return
	}
	switch e.Rhs.(type) {
	case *ast.RelationalOpExpr, *ast.UnaryNotOpExpr: // the result is a condition too
	default:
		if e.Operator == "or" {
			d.markOptional(d.fieldOf(e.Lhs))
		}
	}
}

func (d defaults) noteComparison(e, other ast.Expr) {
	switch other.(type) {
	case *ast.NilExpr:
		d.markOptional(d.fieldOf(e))
	case *ast.FalseExpr:
		d.comparedFalse[d.fieldOf(e)] = true
	}
}

// noteFilling notes a field that is assigned if it is missing, as in: if not self.tags then self.tags = {} end.
func (d defaults) noteFilling(s *ast.IfStmt) {
	tested, ifMissing := s.Condition, s.Else
	if either, ok := tested.(*ast.LogicalOpExpr); ok && either.Operator == "or" {
		tested, ifMissing = either.Lhs, nil
	}
	if not, ok := tested.(*ast.UnaryNotOpExpr); ok {
		tested, ifMissing = not.Expr, s.Then
	}
	field := d.fieldOf(tested)
	for _, stmt := range ifMissing {
		assignment, ok := stmt.(*ast.AssignStmt)
		if ok && slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool { return d.fieldOf(target) == field }) {
			d.markOptional(field)
		}
	}
}

func (d defaults) markOptional(field string) {
	if field != "" {
		d.optional[field] = true
	}
}

// fieldOf returns the name of the field that an expression reads, or "".
func (d defaults) fieldOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.IdentExpr:
		return d.aliases[e.Value]
	case *ast.AttrGetExpr:
		if key, ok := e.Key.(*ast.StringExpr); ok {
			return key.Value
		}
		if table, ok := e.Object.(*ast.IdentExpr); ok && table.Value == "self" {
			return table.Value + eachEntry
		}
		return d.fieldOf(e.Object) + eachEntry
	}
	return ""
}
