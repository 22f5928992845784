package arch

import (
	"go/ast"
	"slices"
	"testing"
)

// Only the counters of built-in objects, and their methods that delete for nil, are frozen by the machine
// version. The core must read nothing else about them.
func TestCoreReadsOnlyFrozenFactsOfBuiltInObjects(t *testing.T) {
	uses := 0
	for _, s := range sources(t) {
		if !within(corePackages, s.pkg) || !slices.Contains(s.imports(), module+"/internal/builtin") {
			continue
		}
		// The first decides only what a trace or a dry run shows. The second prepares a new cluster's state, outside any log.
		if s.name == "luafsm/program_builtin.go" || s.name == "luafsm/timer_hold.go" {
			continue
		}
		ast.Inspect(s.ast, func(n ast.Node) bool {
			selector, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			if pkg, ok := selector.X.(*ast.Ident); ok && pkg.Name == "builtin" {
				uses++
				if !slices.Contains([]string{"CountersOf", "DeletesForNil", "ValueParam"}, selector.Sel.Name) {
					t.Errorf("%s uses builtin.%s, which may change without a new machine version", s.name, selector.Sel.Name)
				}
			}
			return true
		})
	}
	if uses == 0 {
		t.Error("found no use of package builtin in the core")
	}
}
