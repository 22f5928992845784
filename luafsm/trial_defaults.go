package luafsm

import (
	"cmp"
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

	setters  map[string][]string // by a function's name, the fields that it sets to literals
	fillings []filling
}

// A filling is a branch that runs if a field is missing.
type filling struct {
	tested string
	fields []string // that it sets to literals
	calls  []string // the names of functions and methods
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
		d = defaults{
			optional: map[string]bool{}, comparedFalse: map[string]bool{}, aliases: map[string]string{},
			conditions: map[ast.Expr]bool{}, setters: map[string][]string{},
		}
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

// fillsWith reports whether a branch that sets a missing field sets the given field too, as in:
// if not self.tags then self:setup() end.
func (d defaults) fillsWith(field string, isMissing func(field string) bool) bool {
	return slices.ContainsFunc(d.fillings, func(f filling) bool {
		fields := slices.Clone(f.fields)
		for _, function := range f.calls {
			fields = append(fields, d.setters[function]...)
		}
		return slices.Contains(fields, field) && slices.Contains(fields, f.tested) && isMissing(f.tested)
	})
}

func (d *defaults) note(node any) {
	switch n := node.(type) {
	case *ast.FuncDefStmt:
		name := cmp.Or(n.Name.Method, lastName(n.Name.Func))
		d.setters[name] = d.setToLiterals(n.Func.Stmts)
	case *ast.FunctionExpr:
		clear(d.aliases)
	case *ast.LocalAssignStmt:
		for i, name := range n.Names {
			delete(d.aliases, name)
			if i < len(n.Exprs) {
				d.aliases[name] = d.fieldOf(n.Exprs[i])
				if function, ok := n.Exprs[i].(*ast.FunctionExpr); ok {
					d.setters[name] = d.setToLiterals(function.Stmts)
				}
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
func (d *defaults) noteFilling(s *ast.IfStmt) {
	tested, ifMissing := s.Condition, s.Else
	if either, ok := tested.(*ast.LogicalOpExpr); ok && either.Operator == "or" {
		tested, ifMissing = either.Lhs, nil
	}
	if not, ok := tested.(*ast.UnaryNotOpExpr); ok {
		tested, ifMissing = not.Expr, s.Then
	}
	if comparison, ok := tested.(*ast.RelationalOpExpr); ok {
		tested, ifMissing = missingBranch(comparison, s)
	}
	field := d.fieldOf(tested)
	f := filling{tested: field, fields: d.setToLiterals(ifMissing)}
	for _, stmt := range ifMissing {
		if statement, ok := stmt.(*ast.FuncCallStmt); ok {
			if call, ok := statement.Expr.(*ast.FuncCallExpr); ok {
				f.calls = append(f.calls, cmp.Or(call.Method, lastName(call.Func)))
			}
		}
		assignment, ok := stmt.(*ast.AssignStmt)
		if ok && slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool { return d.fieldOf(target) == field }) {
			d.markOptional(field)
		}
	}
	if field != "" {
		d.fillings = append(d.fillings, f)
	}
}

// missingBranch returns the operand of a test such as x == nil or type(x) ~= "table", and the branch that runs if it is nil.
func missingBranch(comparison *ast.RelationalOpExpr, s *ast.IfStmt) (tested ast.Expr, ifMissing []ast.Stmt) {
	tested = comparison.Lhs
	_, equalIfMissing := comparison.Rhs.(*ast.NilExpr)
	call, isCall := tested.(*ast.FuncCallExpr)
	if name, ok := comparison.Rhs.(*ast.StringExpr); ok && isCall && lastName(call.Func) == "type" && len(call.Args) == 1 {
		tested, equalIfMissing = call.Args[0], name.Value == "nil"
	} else if !equalIfMissing {
		return nil, nil
	}
	if equalIfMissing == (comparison.Operator == "==") {
		return tested, s.Then
	}
	return tested, s.Else
}

// setToLiterals returns the fields that a block always gives a value that doesn't depend on their former one.
func (d defaults) setToLiterals(block []ast.Stmt) (fields []string) {
	for _, stmt := range block {
		assignment, ok := stmt.(*ast.AssignStmt)
		if !ok {
			continue
		}
		for i, target := range assignment.Lhs[:min(len(assignment.Lhs), len(assignment.Rhs))] {
			if _, isField := target.(*ast.AttrGetExpr); !isField {
				continue
			}
			switch assignment.Rhs[i].(type) {
			case *ast.TableExpr, *ast.NumberExpr, *ast.StringExpr, *ast.TrueExpr, *ast.FalseExpr:
				fields = append(fields, d.fieldOf(target))
			}
		}
	}
	return fields
}

// lastName returns the name by which an expression such as setup or util.setup names a function, or "".
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.IdentExpr:
		return e.Value
	case *ast.AttrGetExpr:
		if key, ok := e.Key.(*ast.StringExpr); ok {
			return key.Value
		}
	}
	return ""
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
