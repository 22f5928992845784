package main

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/syncsh/syncsh/internal/test/uncached" // these tests start processes
)

// fakeStep appends its name to bin/ran. A step fails if bin has a file with its name.
const fakeStep = `#!/bin/sh
echo "$1" >>bin/ran
if [ $1 = toolless ]; then echo "lint skipped: ruff is not installed"; fi
if [ $1 = editing ]; then echo edit >>source; fi
if [ -e bin/$1 ]; then echo "the cause, with $RUN from $FIRST_SEED"; exit 1; fi
echo 2 passed, 0 failed
`

// enterCheckout makes a new checkout with fakeStep the working directory.
func enterCheckout(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	t.Chdir(t.TempDir())
	if out, err := exec.Command("sh", "-c", "git init -q && mkdir .ci bin && echo /bin/ >.gitignore").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	write(t, ".ci/step", fakeStep)
}

func write(t *testing.T, name, text string) {
	if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

func newTestRunner() (*runner, *strings.Builder) {
	out := new(strings.Builder)
	return &runner{out: out, meter: &meter{sample: func() time.Duration { return time.Second }}}, out
}

// takeRan returns the steps that have run since the last call.
func takeRan() string {
	ran, _ := os.ReadFile("bin/ran")
	os.Remove("bin/ran")
	return strings.Join(strings.Fields(string(ran)), " ")
}

// A unit that fails in any lane fails the run, and the other units still run and are counted.
func TestEveryFailureIsReported(t *testing.T) {
	enterCheckout(t)
	write(t, "bin/broken", "")
	for _, lane := range []lane{alone, waiting, computing} {
		r, out := newTestRunner()
		r.runAll([]unit{{step: "one", lane: waiting}, {step: "broken", lane: lane, run: "^A$"}, {step: "two", lane: computing}, {step: "three"}})
		const ending = "failed: RUN='^A$' make integration ONLY=broken\n6 passed, 1 failed\n"
		if err := r.finish(); err == nil || !strings.Contains(out.String(), "the cause, with ^A$") || !strings.HasSuffix(out.String(), ending) {
			t.Errorf("lane %d: got %v; want an error, the cause and the ending %q in\n%s", lane, err, ending, out)
		}
	}
}

func TestReleaseCheckResumes(t *testing.T) {
	enterCheckout(t)
	plan := []unit{{step: "dear", budget: 3}, {step: "broken", budget: 4}, {step: "cheap", budget: 1}, {step: "toolless", budget: 2}}
	expect := func(situation, want string) {
		t.Helper()
		r, _ := newTestRunner()
		r.runAll(r.resume(plan, true))
		if got := takeRan(); got != want {
			t.Errorf("%s: ran %q, want %q", situation, got, want)
		}
	}
	write(t, "bin/broken", "")
	expect("at first", "cheap toolless dear broken")
	expect("with the same tree", "broken toolless")
	write(t, "untracked", "")
	os.Remove("bin/broken")
	expect("with a new file", "broken cheap toolless dear")
	expect("after all has passed", "toolless")
	plan[0].tier = release
	expect("in another tier", "toolless dear")
}

// A pass says nothing about either tree if the tree has changed meanwhile.
func TestEditDuringAUnitRecordsNoPass(t *testing.T) {
	enterCheckout(t)
	u, before := unit{step: "editing"}, hashTree()
	r, _ := newTestRunner()
	r.run(u)
	if past := readRecords(); len(past) != 1 || past.hasPassed(u, before) || past.hasPassed(u, hashTree()) {
		t.Errorf("got the records %v, want one that is no pass", past)
	}
}

// A part of a unit, or the unit with other seeds, must not pass for the unit.
func TestVariablesMakeAnotherUnit(t *testing.T) {
	for _, variable := range []string{"RUN", "FLAGS", "FIRST_SEED", "SEEDS"} {
		t.Setenv(variable, "")
	}
	plan := []unit{{step: "a", tier: release, run: "X"}, {step: "a", tier: release, run: "Y"}, {step: "b", tier: release}}
	if got := selectUnits(plan, release, []string{"a", "c"}); !slices.Equal(got, []unit{plan[0], plan[1], {step: "c", tier: release}}) {
		t.Errorf("ONLY='a c' selects %v", got)
	}
	t.Setenv("SEEDS", "1")
	if got := selectUnits(plan, release, nil); len(got) != 2 || got[0].String() != "a SEEDS=1" || got[1].String() != "b SEEDS=1" {
		t.Errorf("SEEDS=1 selects %v", got)
	}
}

func TestCostIsMarkedFromAQuarterOver(t *testing.T) {
	for cost, want := range map[float64]string{2.4: "2.40 B of 2.0", 2.6: "2.60 B of 2.0, OVER BUDGET"} {
		if got := costText(cost, 2); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Over many short soaks, each target gets its share. A long target runs only in a soak that has the time.
func TestSoakFollowsTheShares(t *testing.T) {
	targets := []target{{unit{step: "a", seeds: "5"}, 3, 1}, {unit{step: "a", run: "X"}, 1, 1}, {unit{step: "long"}, 100, 30}}
	var past records
	runs := map[string]int{}
	for seed := range 40 {
		next, _ := nextTarget(targets, past, time.Minute)
		past = append(past, record{unit: next.from(seed).String(), wall: time.Minute})
		runs[next.String()]++
	}
	if runs["a SEEDS=5"] != 30 || runs["a RUN=X"] != 10 {
		t.Errorf("got the runs %v, want 30 and 10", runs)
	}
	if next, _ := nextTarget(targets, past, time.Hour); next.step != "long" {
		t.Errorf("a long soak begins with %v", next)
	}
	if next, ok := nextTarget(targets, past, 0); ok {
		t.Errorf("%v runs after the deadline", next)
	}
}

func TestSoakEndsWithTheCommandOfAFailure(t *testing.T) {
	enterCheckout(t)
	write(t, "bin/broken", "")
	r, out := newTestRunner()
	r.soak([]target{{unit{step: "fine"}, 2, 1}, {unit{step: "broken", seeds: "9"}, 1.9999, 1}}, time.Now().Add(time.Hour))
	if r.finish() == nil {
		t.Fatalf("the soak has passed:\n%s", out)
	}
	seed := r.failed[0].firstSeed
	if want := "failed: FIRST_SEED=" + seed + " SEEDS=9 make release-check ONLY=broken\n"; !strings.Contains(out.String(), want) || !strings.Contains(out.String(), "from "+seed) {
		t.Errorf("want the seed that the step got, and %q, in\n%s", want, out)
	}
}
