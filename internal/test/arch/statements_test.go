package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// The statement before the semicolon of an if or switch must produce something that the condition
// tests. Any other statement is easy to overlook there, and belongs on its own line.
func TestInitialStatementsAreTested(t *testing.T) {
	for _, s := range slices.Concat(sources(t), parseModule(t, true)) {
		for _, at := range unrelatedInits(s.ast) {
			t.Errorf("%s: this statement does something that the condition does not test; move it to its own line", s.fset.Position(at))
		}
	}
}

// unrelatedInits returns the positions of the initial statements with an assignment that is not tested.
// The conditions of else-if branches and the cases of a switch count as tests.
func unrelatedInits(file *ast.File) []token.Pos {
	var found []token.Pos
	for n := range ast.Preorder(file) {
		init, tests := initAndTests(n)
		if init == nil {
			continue
		}
		isTested := func(e ast.Expr) bool {
			return slices.ContainsFunc(tests, func(test ast.Node) bool { return mentions(test, types.ExprString(e)) })
		}
		for _, targets := range assignments(init) {
			if !slices.ContainsFunc(targets, isTested) {
				found = append(found, init.Pos())
				break
			}
		}
	}
	return found
}

// initAndTests returns the initial statement of an if or switch, if any, and what selects its branch.
func initAndTests(n ast.Node) (init ast.Stmt, tests []ast.Node) {
	switch s := n.(type) {
	case *ast.IfStmt:
		for branch := s; branch != nil; branch, _ = branch.Else.(*ast.IfStmt) {
			tests = append(tests, branch.Cond)
		}
		return s.Init, tests
	case *ast.SwitchStmt:
		if s.Tag != nil {
			tests = append(tests, s.Tag)
		}
		for _, clause := range s.Body.List {
			for _, e := range clause.(*ast.CaseClause).List {
				tests = append(tests, e)
			}
		}
		return s.Init, tests
	case *ast.TypeSwitchStmt:
		return s.Init, []ast.Node{s.Assign}
	}
	return nil, nil
}

// assignments returns the targets of each assignment in a statement. "a, b = x, y" makes two. A
// declaration counts as one, since its variables don't outlive the branches. Any other statement
// counts as one without targets.
func assignments(s ast.Stmt) [][]ast.Expr {
	switch s := s.(type) {
	case *ast.AssignStmt:
		if s.Tok == token.ASSIGN && len(s.Rhs) > 1 {
			return slices.Collect(slices.Chunk(s.Lhs, 1))
		}
		return [][]ast.Expr{s.Lhs}
	case *ast.IncDecStmt:
		return [][]ast.Expr{{s.X}}
	}
	return [][]ast.Expr{nil}
}

// mentions reports whether n contains an expression with the given text.
func mentions(n ast.Node, text string) (found bool) {
	ast.Inspect(n, func(n ast.Node) bool {
		if e, ok := n.(ast.Expr); ok && types.ExprString(e) == text {
			found = true
		}
		if s, ok := n.(*ast.SelectorExpr); ok { // the field x.a is not the variable a
			found = found || mentions(s.X, text)
			return false
		}
		return !found
	})
	return found
}

func TestUnrelatedInitsAreDetected(t *testing.T) {
	for statement, want := range map[string]int{
		"if ok {}":                               0,
		"if err := f(); err != nil {}":           0,
		"if _, ok := m[k]; !ok {}":               0,
		"if s.n++; s.n > 3 {}":                   0,
		"if s.c = f(); s.c.ready() {}":           0,
		"if n := f(); a {} else if n > 0 {}":     0,
		"switch n := f(); n {}":                  0,
		"switch n := f(); { case a, n > 0: }":    0,
		"switch v := f(); v.(type) {}":           0,
		"if s.closed = true; s.client != nil {}": 1,
		"if n, err = f(); err != nil {}":         0,
		"if n, seen = f(), true; n > 0 {}":       1,
		"if f(); ok {}":                          1,
		"if n := f(); s.n > 0 { g(n) }":          1,
		"if a {} else if s.n++; b {}":            1,
		"switch s.n = 0; kind {}":                1,
		"switch n := f(); { case a: g(n) }":      1,
		"switch s.n = 0; v.(type) {}":            1,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "p.go", "package p\nfunc _() { "+statement+" }", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(unrelatedInits(file)); got != want {
			t.Errorf("%s: %d unrelated statements, want %d", statement, got, want)
		}
	}
}
