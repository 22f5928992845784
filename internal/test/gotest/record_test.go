//go:build unix

package main

import (
	"io"
	"os/exec"
	"path/filepath"
	"testing"
)

// CI fails as long as its record has a test that make test skipped, and that no other tier started.
func TestRecordShowsALostTest(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tests.tsv")
	const lost = "FAIL: no tier ran a TestLong\n"
	for _, step := range []struct{ tier, pkg, test, result, want string }{
		{"quick", "a", "TestLong/row", "skip", lost},
		{"integration", "b", "TestLong", "pass", lost},
		{"integration", "a", "TestLong", "pass", ""},
	} {
		t.Setenv("TEST_TIER", step.tier)
		r := newReport(io.Discard, false)
		r.handle(event{Action: "output", Package: step.pkg, Test: step.test, Output: "    a_test.go:1: run by make integration\n"})
		r.handle(event{Action: step.result, Package: step.pkg, Test: step.test})
		if err := appendRecord(file, r.record); err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command("../../../.ci/complete", file).CombinedOutput()
		if string(out) != step.want || (err == nil) != (step.want == "") {
			t.Errorf("after %+v: got %q (%v)", step, out, err)
		}
	}
}
