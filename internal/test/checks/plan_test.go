package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../.."

func read(t *testing.T, name string) string {
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func hasStep(plan []unit, step string) bool {
	return slices.ContainsFunc(plan, func(u unit) bool { return u.step == step })
}

// A suite that no plan names would pass silently.
func TestEverySuiteRuns(t *testing.T) {
	mains, _ := filepath.Glob(root + "/internal/test/suite/*/main_test.go")
	if len(mains) == 0 {
		t.Fatal("no suite was found")
	}
	for _, file := range mains {
		suite, source := filepath.Base(filepath.Dir(file)), read(t, file)
		if strings.Contains(source, "effort.IntegrationPackage") && !hasStep(integrationPlan, suite) {
			t.Errorf("make integration does not run the suite %s", suite)
		}
		if !strings.Contains(source, "effort.PackageOnRequest") && !hasStep(releasePlan, suite) {
			t.Errorf("make release-check does not run the suite %s", suite)
		}
	}
}

// The workflow runs the steps of CI as separate jobs, and the release check contains CI.
func TestEveryStepOfCIRunsElsewhere(t *testing.T) {
	jobs := regexp.MustCompile(`matrix:\s+steps:\n( +- .*\n)+`).FindString(read(t, root+"/.github/workflows/ci.yml"))
	for _, u := range integrationPlan {
		if !slices.Contains(strings.Fields(jobs), u.step) {
			t.Errorf("the workflow does not run the step %s", u.step)
		}
		if !hasStep(releasePlan, u.step) {
			t.Errorf("make release-check does not run the step %s", u.step)
		}
	}
}

var testName = regexp.MustCompile(`^Test\w+`)

// A random test gets its depth only from the soak. And a target whose tests were renamed would fail only there.
func TestSoakHasEveryRandomTest(t *testing.T) {
	used := map[target]bool{}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if slices.Contains([]string{"bin", "testdata", "node_modules", ".git", "checks", "effort"}, entry.Name()) && entry.IsDir() {
			return fs.SkipDir
		}
		if !strings.HasSuffix(path, "_test.go") {
			return nil
		}
		for function := range strings.SplitSeq(read(t, path), "\nfunc ") {
			name := testName.FindString(function)
			i := slices.IndexFunc(soakTargets, func(c target) bool { return c.selects(filepath.Dir(path), name) })
			if i >= 0 {
				used[soakTargets[i]] = true
			} else if name != "" && strings.Contains(function, "effort.EachSeed") {
				t.Errorf("no target of the soak has %s in %s", name, path)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range soakTargets {
		selectsATest := slices.ContainsFunc(soakTargets, func(first target) bool { return used[first] && first.step == c.step && first.run == c.run })
		if c.run != "" && !selectsATest {
			t.Errorf("the target %v selects no test", c)
		}
	}
}

func (t target) selects(dir, test string) bool {
	return t.run != "" && strings.HasSuffix(filepath.ToSlash(dir), "/"+t.step) && regexp.MustCompile(t.run).MatchString(test)
}
