package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A target is a part of the tests that the soak runs again and again, each time from a random seed.
type target struct {
	unit
	share   float64 // of the soak's time, relative to the other targets
	minutes int     // that one run takes on a slow host
}

// selectTargets returns the targets that fit into a soak: those of the given steps, or all.
func selectTargets(minutes int, steps []string) ([]target, error) {
	targets := slices.DeleteFunc(slices.Clone(soakTargets), func(t target) bool {
		return t.minutes > minutes || (len(steps) > 0 && !slices.Contains(steps, t.step))
	})
	if len(targets) == 0 {
		return nil, fmt.Errorf("no target of %s fits into %d minutes; see internal/test/checks/targets.go", strings.Join(steps, ", "), minutes)
	}
	return targets, nil
}

// soak runs targets until the deadline, or until one fails.
func (r *runner) soak(targets []target, deadline time.Time) {
	for {
		t, ok := nextTarget(targets, readRecords(), time.Until(deadline))
		if !ok || !r.run(t.from(1_000_000+rand.IntN(1_000_000_000))) {
			return
		}
	}
}

// from returns the unit that runs the target from a seed on.
func (t target) from(seed int) unit {
	t.tier = release
	t.firstSeed = strconv.Itoa(seed)
	return t.unit
}

// nextTarget returns the target that will be furthest below its share after another run, among those that fit
// into the time that is left. Earlier soaks count too, so short soaks take turns at the targets.
func nextTarget(targets []target, past records, left time.Duration) (next target, ok bool) {
	fitting := slices.DeleteFunc(slices.Clone(targets), func(t target) bool { return float64(t.minutes-1) >= left.Minutes() })
	if len(fitting) == 0 {
		return target{}, false
	}
	load := func(t target) float64 { return (t.spentIn(past).Minutes() + float64(t.minutes)) / t.share }
	return slices.MinFunc(fitting, func(a, b target) int { return cmp.Compare(load(a), load(b)) }), true
}

// spentIn returns how long the target's earlier runs have taken.
func (t target) spentIn(past records) (spent time.Duration) {
	before, after, _ := strings.Cut(t.from(0).String(), " FIRST_SEED=0") // the seed differs each time
	for _, r := range past {
		if strings.HasPrefix(r.unit, before+" FIRST_SEED=") && strings.HasSuffix(r.unit, after) {
			spent += r.wall
		}
	}
	return spent
}
