package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"testing"
)

// termsMax is the most operands of && and || that the condition of an if, for or case may have.
const termsMax = 4

// A condition can be read at a glance: it has few terms, and its meaning doesn't depend on the
// precedence of && over ||.
func TestConditionsArePlain(t *testing.T) {
	for _, s := range sources(t) {
		for _, fault := range denseConditions(s.ast) {
			t.Errorf("%s: %s", s.fset.Position(fault.at), fault.remedy)
		}
	}
}

type denseCondition struct {
	at     token.Pos
	remedy string
}

func denseConditions(file *ast.File) (found []denseCondition) {
	for n := range ast.Preorder(file) {
		for _, condition := range conditionsOf(n) {
			if countTerms(condition) > termsMax {
				found = append(found, denseCondition{condition.Pos(), "name the parts of this condition"})
			}
		}
		or, ok := n.(*ast.BinaryExpr)
		if !ok || or.Op != token.LOR {
			continue
		}
		for _, operand := range []ast.Expr{or.X, or.Y} {
			if and, ok := operand.(*ast.BinaryExpr); ok && and.Op == token.LAND {
				found = append(found, denseCondition{and.Pos(), "put && in parentheses inside ||"})
			}
		}
	}
	return found
}

func conditionsOf(n ast.Node) []ast.Expr {
	switch s := n.(type) {
	case *ast.IfStmt:
		return []ast.Expr{s.Cond}
	case *ast.ForStmt:
		return []ast.Expr{s.Cond}
	case *ast.CaseClause:
		return s.List
	}
	return nil
}

func countTerms(condition ast.Expr) int {
	switch e := ast.Unparen(condition).(type) {
	case *ast.UnaryExpr:
		return countTerms(e.X)
	case *ast.BinaryExpr:
		if e.Op == token.LAND || e.Op == token.LOR {
			return countTerms(e.X) + countTerms(e.Y)
		}
	}
	return 1
}

func TestDenseConditionsAreDetected(t *testing.T) {
	for statement, want := range map[string]int{
		"for {}":                                 0,
		"if a && b && (c || d) {}":               0,
		"return a || (b && c)":                   0,
		"return a && b || c && d":                2,
		"if a && b && !(c || d || e) {}":         1,
		"for a && b && c && d && e {}":           1,
		"switch { case a && b && c && d && e: }": 1,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "p.go", "package p\nfunc _() { "+statement+" }", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(denseConditions(file)); got != want {
			t.Errorf("%s: %d faults, want %d", statement, got, want)
		}
	}
}
