package main

import (
	"regexp"
	"strings"
)

// A unit is the smallest part of a check that gets a verdict of its own. It should cost about 1 B at most.
type unit struct {
	step   string // the argument of .ci/step
	tier   tier
	lane   lane
	budget float64 // in B, or 0 if the unit has none

	// The variables RUN, FLAGS, FIRST_SEED, SEEDS and EXCEPT of .ci/step.
	run, flags, firstSeed, seeds, except string
}

// A tier is a value of TEST_TIER: see package effort.
type tier string

const (
	integration tier = "integration"
	release     tier = "release"
)

// A lane says which units may run beside a unit.
type lane int

const (
	// alone is for a unit that measures time or overloads nodes, and for one that fills the host by itself.
	alone lane = iota
	// waiting is for real processes, which mostly wait and have timeouts.
	waiting
	// computing is for a unit without timeouts. It runs at a low priority, which can leave it a tenth of a core.
	computing
)

// unitsPerLane is how many units of each lane run side by side.
const unitsPerLane = 2

// variables returns the unit's variables as assignments, even those that are empty.
func (u unit) variables() []string {
	return []string{"RUN=" + u.run, "FLAGS=" + u.flags, "FIRST_SEED=" + u.firstSeed, "SEEDS=" + u.seeds, "EXCEPT=" + u.except}
}

var needsQuotes = regexp.MustCompile(`[^\w/.=-]`)

// settings returns the variables that are not empty, as a shell reads them.
func (u unit) settings() (words []string) {
	for _, assignment := range u.variables() {
		name, value, _ := strings.Cut(assignment, "=")
		if needsQuotes.MatchString(value) {
			value = "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
		}
		if value != "" {
			words = append(words, name+"="+value)
		}
	}
	return words
}

// String returns the unit's name. Together with the tier, the name identifies the unit.
func (u unit) String() string { return strings.Join(append([]string{u.step}, u.settings()...), " ") }

// command returns the command that repeats the unit.
func (u unit) command() string {
	target := "integration"
	if u.tier == release {
		target = "release-check"
	}
	// make would expand the variables among its arguments, but not those in its environment.
	return strings.Join(append(u.settings(), "make", target, "ONLY="+u.step), " ")
}
