//go:build linux

package main

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestHostSpeedCancelsOut(t *testing.T) {
	ours, theirs := cell{system: syncsh1}, cell{system: redis1}
	round := func(ops int64) sample { return sample{Ops: ops, Seconds: 1} }
	for want, ops := range map[string][2][]int64{
		"0.71 ± 0 %": {{500, 1000, 1500}, {700, 1400, 2100}},
		"1.0 ± 40 %": {{500, 1000, 2000}, {1000, 1000, 1000}}, // ln 2 / √3
		"2.0":        {{1000, 9000}, {500}},
		"":           {{1000}, nil},
	} {
		r := &report{samples: map[cell][]sample{ours: each(ops[0], round), theirs: each(ops[1], round)}}
		if got := r.relative(sample.rate, ours, theirs); got != want {
			t.Errorf("%v: got %q, want %q", ops, got, want)
		}
	}
}

// The two sides of each of the README's ratios take consecutive turns, in one trial alone.
func TestHeadlinesAreNeighbours(t *testing.T) {
	all := regexp.MustCompile("")
	trials := options{rows: all, systems: all}.selectTrials()
	for _, h := range headlineRows {
		for pair := range slices.Chunk(each(headlineSystems, h.of), 2) {
			found := slices.DeleteFunc(slices.Clone(trials), func(cells trial) bool { return !slices.Contains(cells, pair[0]) })
			if len(found) != 1 || !slices.Contains(found[0][:2], pair[0]) || !slices.Contains(found[0][:2], pair[1]) {
				t.Errorf("%v is in the trials %v", pair, found)
			}
		}
	}
}

func TestRoundsAreAddedUntilRatiosArePrecise(t *testing.T) {
	const limit = 10 * time.Minute
	for name, c := range map[string]struct {
		everyOther int64 // syncsh's operations in every other round, instead of 1000
		rounds     int
		err        error
	}{
		"steady":    {1000, headlineRoundsMin, nil},
		"noisy":     {2000, 20, nil}, // ln 2 / 2 / √19 is just under 0.08
		"too noisy": {9000, 74, errNoisy},
	} {
		synctest.Test(t, func(t *testing.T) {
			fake := func(s system, ops ...int64) driver {
				turns := 0
				return driver{system: s, run: func(_ context.Context, l load) (sample, error) {
					time.Sleep(seconds(l.Seconds))
					turns++
					return sample{Ops: ops[turns%len(ops)], Seconds: l.Seconds}, nil
				}}
			}
			h := headlineRows[0]
			s := &schedule{
				report:    &report{options: options{rounds: 3, duration: turnMax, readme: "README.md", errorMax: 8}, samples: map[cell][]sample{}},
				clusters:  []*cluster{{drivers: []driver{fake(syncsh1, 1000, c.everyOther), fake(redis1, 1000), fake(syncsh3, 1000)}}},
				trials:    []trial{{h.of(syncsh1), h.of(redis1)}, {h.of(syncsh3)}},
				end:       time.Now().Add(limit),
				awaitIdle: func(time.Duration) {},
				progress:  func(string) {},
			}
			err := s.run(t.Context())
			if got := len(s.samples[h.of(syncsh1)]); got != c.rounds || !errors.Is(err, c.err) {
				t.Errorf("%s: got %d rounds and the error %v, want %d and %v", name, got, err, c.rounds, c.err)
			}
			if got := len(s.samples[h.of(syncsh3)]); got != 3 {
				t.Errorf("%s: a row that is not the README's had %d rounds, want 3", name, got)
			}
			if late := time.Since(s.end); late > 0 {
				t.Errorf("%s: ended %v late", name, late)
			}
		})
	}
}
