package main

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// Only a jump of the clock earns a failed test a second try, and nothing earns it a third.
func TestRepeatAfterJump(t *testing.T) {
	const pass, fail, crash = "pass", "fail", "crash"
	for name, c := range map[string]struct {
		jump    time.Duration // during each run
		results []string      // of each run that is expected
		says    string
	}{
		"a pass":                      {results: []string{pass}},
		"a failure":                   {results: []string{fail}},
		"a failure with a small step": {jump: 5 * time.Second, results: []string{fail}},
		"a pass despite a jump":       {jump: time.Minute, results: []string{pass}},
		"a failure because of a jump": {jump: 52 * time.Second, results: []string{fail, pass}, says: "jumped by 52s"},
		"a jump backwards":            {jump: -time.Minute, results: []string{fail, pass}, says: "jumped by -1m0s"},
		"a failure that persists":     {jump: time.Minute, results: []string{fail, fail}, says: "jumped by 1m0s"},
		"a failure outside the tests": {jump: time.Minute, results: []string{crash}},
	} {
		t.Run(name, func(t *testing.T) {
			lead := time.Hour // an earlier jump doesn't count
			runs := 0
			var out strings.Builder
			r := newReport(&out, false)
			err := repeatAfterJump(nil, r, func() time.Duration { return lead }, func([]string, *report) error {
				if runs == len(c.results) {
					t.Fatalf("more than %d runs", runs)
				}
				result := c.results[runs]
				lead += c.jump
				runs++
				if result != crash {
					r.handle(event{Action: result, Package: "a", Test: "TestA"})
				}
				if result == pass {
					r.handle(event{Action: pass, Package: "a"})
					return nil
				}
				r.handle(event{Action: fail, Package: "a"})
				return errors.New("exit status 1")
			})
			passes := c.results[len(c.results)-1] == pass
			if runs != len(c.results) || (err == nil) != passes || (len(r.failed) == 0) != passes {
				t.Errorf("%d runs ended with %v and the failures %v, want the runs %v", runs, err, r.failed, c.results)
			}
			if got := out.String(); !strings.Contains(got, c.says) || (c.says == "" && got != "") {
				t.Errorf("printed %q, want %q", got, c.says)
			}
		})
	}
}

func TestOnlyFailedTestsAreRepeated(t *testing.T) {
	effort.Integration(t) // it compiles the sample
	var lead time.Duration
	jumping := func() time.Duration {
		lead += time.Minute
		return lead
	}
	r := newReport(io.Discard, false)
	args := []string{"-vet=off", "-run", "Passes|Fails|Exits", "./testdata/sample", "-skip", "Exits"}
	if repeatAfterJump(args, r, jumping, goTest) == nil {
		t.Error("the run passed")
	}
	record := strings.Join(r.record, "\n")
	for test, want := range map[string]int{"TestPasses": 1, "TestFails": 2} {
		if got := strings.Count(record, test+"\t"); got != want {
			t.Errorf("%s ran %d times, want %d", test, got, want)
		}
	}
	if want := []string{"sample.TestFails"}; !slices.Equal(r.failed, want) {
		t.Errorf("got the failures %v, want %v", r.failed, want)
	}
}

func TestRepetitionHidesNoOtherFailure(t *testing.T) {
	for name, c := range map[string]struct {
		then    event
		repeats bool
	}{
		"a later pass":          {event{Action: "pass", Package: "a", Test: "TestA"}, true},
		"a race":                {event{Action: "output", Package: "a", Output: "WARNING: DATA RACE\n"}, false},
		"a panic":               {event{Action: "output", Package: "a", Output: "panic: boom\n"}, false},
		"an unfinished package": {event{Action: "start", Package: "b"}, false},
	} {
		r := newReport(io.Discard, false)
		r.handle(event{Action: "fail", Package: "a", Test: "TestA"})
		r.handle(c.then)
		r.handle(event{Action: "fail", Package: "a"})
		if skipped := r.failedPackages["a"].settled(); r.onlyTestsFailed() != c.repeats || len(skipped) > 0 {
			t.Errorf("%s: repeats is %v, and it would skip %v", name, r.onlyTestsFailed(), skipped)
		}
	}
}

func TestArgumentsOfARepetition(t *testing.T) {
	for args, want := range map[string]string{
		"-vet=off -p 4 ./a ./...":      "-skip ^(A|B)$ -vet=off -p 4 m/a",
		"-race -run . ./a .":           "-skip ^(A|B)$ -race -run . m/a",
		"-count=1 -v ./a -memory .":    "-skip ^(A|B)$ -count=1 -v m/a -memory .",
		"-skip ^C$|^Test/node ./a ./b": "-skip ^C$|^Test/node|^(A|B)$ m/a",
		"m/a m/b -skip=C":              "m/a -skip=C|^(A|B)$",
	} {
		got := withPackage(skipping(strings.Fields(args), []string{"A", "B"}), "m/a")
		if !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: got %q, want %s", args, got, want)
		}
	}
}
