package lint

import (
	"slices"

	"github.com/yuin/gopher-lua/ast"
)

// This file finds the methods that return a copy even to a caller in the cluster, where a result
// may otherwise be a part of the state.

// firstResults describes the first values in a function's return statements.
type firstResults struct {
	some   bool  // there is at least one
	copies bool  // one is copy(...)
	params []int // the positions of the parameters among them, not counting self
	others bool  // one is none of those, nor a constant
}

// noteReturn records what the current function returns.
func (c *checker) noteReturn(s *ast.ReturnStmt) {
	if len(s.Exprs) == 0 {
		return
	}
	results := &c.fn.results
	results.some = true
	switch e := s.Exprs[0].(type) {
	case *ast.NilExpr, *ast.TrueExpr, *ast.FalseExpr, *ast.NumberExpr, *ast.StringExpr:
		return
	case *ast.FuncCallExpr:
		if c.builtinName(e.Func) == "copy" {
			results.copies = true
			return
		}
	case *ast.IdentExpr:
		if l := c.find(e.Value); slices.Contains(c.fn.params, l) && !c.assigned[l.n] {
			results.params = append(results.params, slices.Index(c.fn.params, l))
			return
		}
	}
	results.others = true
}

// returnsCopy reports whether a call of d with these arguments returns a copy of something, and no
// table that anything else refers to.
func (c *checker) returnsCopy(d defined, args []ast.Expr) bool {
	if d.body == nil || d.body.method == 0 || !d.body.results.copies || d.body.results.others {
		return false
	}
	for _, i := range d.body.results.params {
		if i < len(args) && !isNewTable(args[i]) || i >= len(args) && !c.countable(args) {
			return false
		}
	}
	return true
}
