package main

import (
	"io"
	"os"
	"path/filepath"
	"testing"
)

// Each run appends its tests to the record, with their tier, and with the reason for a skip.
func TestRecordKeepsEveryTier(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tests.tsv")
	for _, run := range []struct{ tier, result string }{{"quick", "skip"}, {"integration", "pass"}} {
		t.Setenv("TEST_TIER", run.tier)
		r := newReport(io.Discard, false)
		r.handle(event{Action: "output", Package: "a", Test: "TestLong", Output: "    a_test.go:1: run by make integration\n"})
		r.handle(event{Action: run.result, Package: "a", Test: "TestLong", Elapsed: 1.5})
		if err := appendRecord(file, r.record); err != nil {
			t.Fatal(err)
		}
	}
	const want = "quick\tskip\ta\tTestLong\t1.50\trun by make integration\n" +
		"integration\tpass\ta\tTestLong\t1.50\t\n"
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}
