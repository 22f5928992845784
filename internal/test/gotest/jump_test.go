package main

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// Only a jump of the clock earns a failed run a second try, and nothing earns it a third.
func TestRepeatAfterJump(t *testing.T) {
	failure := errors.New("a test failed")
	for name, c := range map[string]struct {
		jump    time.Duration // during each run
		results []error       // of each run that is expected
		says    string
	}{
		"a pass":                      {results: []error{nil}},
		"a failure":                   {results: []error{failure}},
		"a failure with a small step": {jump: 5 * time.Second, results: []error{failure}},
		"a pass despite a jump":       {jump: time.Minute, results: []error{nil}},
		"a failure because of a jump": {jump: 52 * time.Second, results: []error{failure, nil}, says: "jumped by 52s"},
		"a jump backwards":            {jump: -time.Minute, results: []error{failure, nil}, says: "jumped by -1m0s"},
		"a failure that persists":     {jump: time.Minute, results: []error{failure, failure}, says: "jumped by 1m0s"},
	} {
		t.Run(name, func(t *testing.T) {
			lead := time.Hour // an earlier jump doesn't count
			runs := 0
			var out strings.Builder
			err := repeatAfterJump(&out, func() time.Duration { return lead }, func() error {
				if runs == len(c.results) {
					t.Fatalf("more than %d runs", runs)
				}
				lead += c.jump
				runs++
				return c.results[runs-1]
			})
			if want := c.results[len(c.results)-1]; runs != len(c.results) || err != want {
				t.Errorf("%d runs ended with %v, want %d and %v", runs, err, len(c.results), want)
			}
			if got := out.String(); !strings.Contains(got, c.says) || (c.says == "" && got != "") {
				t.Errorf("printed %q, want %q", got, c.says)
			}
		})
	}
}
