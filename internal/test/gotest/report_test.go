package main

import (
	"bytes"
	"cmp"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// The report counts a run as passed only if at least one test ran, and it lists the tests that
// should have run. The input is the test2json output of a real test binary.
func TestReport(t *testing.T) {
	effort.Integration(t) // it compiles test2json
	sample := filepath.Join(t.TempDir(), "sample.test")
	if out, err := exec.Command("go", "test", "-vet=off", "-c", "-o", sample, "./testdata/sample").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// Unlike go tool, go build reuses the packages that are compiled already.
	test2json := filepath.Join(t.TempDir(), "test2json")
	if out, err := exec.Command("go", "build", "-o", test2json, "cmd/test2json").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for name, c := range map[string]struct {
		run, bench    string
		ci            bool
		want, wantErr string
	}{
		"a pass":                     {run: "Passes", want: "1 passed, 0 failed\n"},
		"a misspelt test":            {run: "Typo", wantErr: "no test ran"},
		"a misspelt subtest":         {run: "Passes/typo", wantErr: "no test ran"},
		"only skipped subtests":      {run: "Tool", wantErr: "no test ran"},
		"a missing tool":             {run: "Passes|Tool", want: "a tool is missing:\n  sample.TestTool/row (frobnicator is not installed)\n1 passed"},
		"a missing tool in CI":       {run: "Passes|Tool", ci: true, wantErr: "a tool is missing"},
		"a test with its own target": {run: "Passes|Long", ci: true, want: "PASS\n1 passed, 0 failed\n"},
		"only such a test":           {run: "Long", want: "sample.TestLong (takes minutes: make long)\n", wantErr: "no test ran"},
		"a crash is counted":         {run: "Exits", want: "0 passed, 1 failed\n", wantErr: "no test ran"},
		"a failure":                  {run: "Passes|Fails", want: "detail of a failing test"},
		"a test that never ends":     {run: "Exits", want: "last words", wantErr: "no test ran"},
		"a benchmark":                {bench: "Rows/row", want: "1 passed"},
		"a misspelt benchmark":       {bench: "Rows/typo", wantErr: "no test ran"},
	} {
		events, _ := exec.Command(test2json, "-p", "sample", sample, "-test.v=test2json",
			"-test.run", cmp.Or(c.run, "^$"), "-test.bench", c.bench, "-test.benchtime", "1x").Output() // the error is ignored: some sample tests fail on purpose
		var out strings.Builder
		r := newReport(&out, false)
		if err := r.read(bytes.NewReader(events)); err != nil {
			t.Fatal(err)
		}
		err := r.finish(c.ci)
		if (err != nil) != (c.wantErr != "") || (err != nil && !strings.Contains(err.Error(), c.wantErr)) {
			t.Errorf("%s: error %v, want %q", name, err, c.wantErr)
		}
		if !strings.Contains(out.String(), c.want) || strings.Contains(out.String(), "detail of a passing test") {
			t.Errorf("%s: want %q, and no output of passing tests, in\n%s", name, c.want, &out)
		}
	}
}

func TestClassify(t *testing.T) {
	for message, want := range map[string]skipKind{
		"tmux is not installed":                                  missingTool,
		"no browser: apt-get install chromium":                   missingTool,
		"needs nginx":                                            missingTool,
		`exec: "dpkg-deb": executable file not found in $PATH`:   missingTool,
		"needs node, python3 and 'npm ci --prefix .ci'":          missingTool,
		"run by make release-check":                              ownTarget,
		"requires root":                                          otherReason,
		"skipped: mounting a small tmpfs needs root on Linux":    otherReason,
		"the short tests run under the race detector, which ...": otherReason,
	} {
		if got := classify(message); got != want {
			t.Errorf("%q is listed as %q", message, skipHeadings[got])
		}
	}
}

// The summary says why a test failed, however much its nodes have logged since.
func TestSummaryNamesTheCause(t *testing.T) {
	var out strings.Builder
	r := newReport(&out, true)
	for _, line := range []string{
		"    a_test.go:1: phase 1\n",
		"    a_test.go:1: phase 2\n",
		"    a_test.go:2: n1 exited unexpectedly: out of memory\n",
		"        goroutine 1\n",
		"    a_test.go:1: phase 3\n",
		"    a_test.go:3: log of n1:\n",
		"        level=INFO msg=ready\n",
		"--- FAIL: TestA (1.00s)\n",
	} {
		r.handle(event{Action: "output", Package: "a", Test: "TestA", Output: line})
	}
	r.handle(event{Action: "fail", Package: "a", Test: "TestA"})
	out.Reset()
	r.finish(false)
	want := `failed:
  a.TestA
    a_test.go:1: phase 2
    a_test.go:2: n1 exited unexpectedly: out of memory
    a_test.go:1: phase 3
0 passed, 1 failed
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
