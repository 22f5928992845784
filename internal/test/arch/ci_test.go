package arch

import (
	"go/ast"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// The workflow runs the steps of make integration as separate jobs, so it must list each of them.
func TestWorkflowHasEveryStep(t *testing.T) {
	find := func(file, pattern string) string {
		text, err := os.ReadFile(filepath.Join(moduleRoot(t), file))
		if err != nil {
			t.Fatal(err)
		}
		m := regexp.MustCompile(pattern).FindSubmatch(text)
		if m == nil {
			t.Fatalf("%s has no match for %s", file, pattern)
		}
		return string(m[1])
	}
	recipe := find("Makefile", `\nintegration:.*\n((\t.*\n)+)`)
	jobs := find(".github/workflows/ci.yml", `matrix:\s+steps:\n(( +[-#] .*\n)+)`)
	for _, target := range regexp.MustCompile(`[a-z][a-z-]+`).FindAllString(recipe, -1) {
		if target != "nice" && !strings.Contains(jobs, " "+target) {
			t.Errorf("the workflow does not run make %s", target)
		}
	}
}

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

// A step that fails in any lane fails the run, and the other steps still run and are counted.
func TestStepsReportEveryFailure(t *testing.T) {
	effort.Integration(t)
	dir := t.TempDir()
	const makefile = "one two three:\n\t@echo 2 passed, 0 failed\nbroken:\n\t@echo the cause; false\n"
	if err := os.WriteFile(filepath.Join(dir, "Makefile"), []byte(makefile), 0o600); err != nil {
		t.Fatal(err)
	}
	for stage, want := range map[string]string{
		"one | nice two":         "6 passed, 0 failed\n",
		"broken, one | nice two": "failed: make broken\n6 passed, 1 failed\n",
	} {
		steps := exec.Command(filepath.Join(moduleRoot(t), ".ci/steps"), stage, "three")
		steps.Dir = dir
		out, err := steps.CombinedOutput()
		broken := strings.Contains(stage, "broken")
		if (err != nil) != broken || strings.Contains(string(out), "the cause") != broken || !strings.HasSuffix(string(out), want) {
			t.Errorf("%s: %v; want the ending %q in\n%s", stage, err, want, out)
		}
	}
}
