package arch

import (
	"go/ast"
	"go/types"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// No tier passes -short, so a test must get its tier from package effort, which also rejects a misspelt one.
func TestTiersComeFromEffort(t *testing.T) {
	effort.Long(t)
	for _, source := range parseModule(t, true) {
		for node := range ast.Preorder(source.ast) {
			call, ok := node.(*ast.CallExpr)
			if !ok || source.pkg == "internal/test/gotest" {
				continue
			}
			if text := types.ExprString(call); text == "testing.Short()" || text == `os.Getenv("TEST_TIER")` {
				t.Errorf("a test of %s calls %s; use effort.Quick or effort.Pick", source.pkg, text)
			}
		}
	}
}
