package arch

import (
	"errors"
	"go/ast"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// A suite that no list names would pass silently. The workflow runs the steps of CI as separate jobs.
func TestEverySuiteRuns(t *testing.T) {
	integration := findIn(t, "Makefile", `\nINTEGRATION := ((.*\\\n)*.*)`)
	release := findIn(t, "Makefile", `\nRELEASE_CHECK := ((.*\\\n)*.*)`)
	jobs := findIn(t, ".github/workflows/ci.yml", `matrix:\s+steps:\n(( +[-#] .*\n)+)`)
	names := func(list string) []string { return regexp.MustCompile(`[a-z]+`).FindAllString(list, -1) }
	for _, step := range names(integration) {
		if step != "nice" && !slices.Contains(names(jobs), step) {
			t.Errorf("the workflow does not run the step %s", step)
		}
	}
	for _, pkg := range packages(t) {
		suite, ok := strings.CutPrefix(pkg, "internal/test/suite/")
		if !ok {
			continue
		}
		lowest := findIn(t, pkg+"/main_test.go", `effort\.(\w*Package\w*)`)
		if lowest == "IntegrationPackage" && !slices.Contains(names(integration), suite) {
			t.Errorf("make integration does not run the suite %s", suite)
		}
		if lowest != "PackageOnRequest" && !slices.Contains(names(release), suite) {
			t.Errorf("make release-check does not run the suite %s", suite)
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
	const step = "#!/bin/sh\nif [ $1 = broken ]; then echo the cause; exit 1; fi\necho 2 passed, 0 failed\n"
	if err := errors.Join(os.Mkdir(dir+"/.ci", 0o700), os.WriteFile(dir+"/.ci/step", []byte(step), 0o700)); err != nil {
		t.Fatal(err)
	}
	for stage, want := range map[string]string{
		"one | nice two":         "6 passed, 0 failed\n",
		"broken, one | nice two": "failed: broken\n6 passed, 1 failed\n",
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
