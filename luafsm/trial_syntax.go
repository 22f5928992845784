package luafsm

import "github.com/yuin/gopher-lua/ast"

// A nodeVisitor is called for each statement and expression of a syntax tree, before those below it.
type nodeVisitor func(node any)

func (visit nodeVisitor) statements(block []ast.Stmt) {
	for _, stmt := range block {
		visit(stmt)
		switch s := stmt.(type) {
		case *ast.AssignStmt:
			visit.expressions(s.Lhs...)
			visit.expressions(s.Rhs...)
		case *ast.LocalAssignStmt:
			visit.expressions(s.Exprs...)
		case *ast.FuncCallStmt:
			visit.expressions(s.Expr)
		case *ast.FuncDefStmt:
			visit.expressions(s.Func)
		case *ast.ReturnStmt:
			visit.expressions(s.Exprs...)
		case *ast.DoBlockStmt:
			visit.statements(s.Stmts)
		case *ast.IfStmt:
			visit.expressions(s.Condition)
			visit.statements(s.Then)
			visit.statements(s.Else)
		case *ast.WhileStmt:
			visit.expressions(s.Condition)
			visit.statements(s.Stmts)
		case *ast.RepeatStmt:
			visit.statements(s.Stmts)
			visit.expressions(s.Condition)
		case *ast.NumberForStmt:
			visit.expressions(s.Init, s.Limit, s.Step)
			visit.statements(s.Stmts)
		case *ast.GenericForStmt:
			visit.expressions(s.Exprs...)
			visit.statements(s.Stmts)
		}
	}
}

// expressions skips those that are nil, such as an omitted step.
func (visit nodeVisitor) expressions(list ...ast.Expr) {
	for _, expr := range list {
		if expr == nil {
			continue
		}
		visit(expr)
		switch e := expr.(type) {
		case *ast.AttrGetExpr:
			visit.expressions(e.Object, e.Key)
		case *ast.TableExpr:
			for _, f := range e.Fields {
				visit.expressions(f.Key, f.Value)
			}
		case *ast.FuncCallExpr:
			visit.expressions(e.Func, e.Receiver)
			visit.expressions(e.Args...)
		case *ast.FunctionExpr:
			visit.statements(e.Stmts)
		case *ast.LogicalOpExpr:
			visit.expressions(e.Lhs, e.Rhs)
		case *ast.RelationalOpExpr:
			visit.expressions(e.Lhs, e.Rhs)
		case *ast.ArithmeticOpExpr:
			visit.expressions(e.Lhs, e.Rhs)
		case *ast.StringConcatOpExpr:
			visit.expressions(e.Lhs, e.Rhs)
		case *ast.UnaryMinusOpExpr:
			visit.expressions(e.Expr)
		case *ast.UnaryNotOpExpr:
			visit.expressions(e.Expr)
		case *ast.UnaryLenOpExpr:
			visit.expressions(e.Expr)
		}
	}
}
