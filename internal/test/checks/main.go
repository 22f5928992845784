// Command checks runs the longer checks for the Makefile, in the root of the checkout:
//
//	checks check|integration|release-check [STEP...]
//	checks soak MINUTES [STEP...]
//
// A check is a list of units, which plan.go has. Each unit runs one step of .ci/step, and leaves its output in
// bin/logs. The variables RUN, FLAGS, FIRST_SEED and SEEDS narrow or widen the steps that the arguments name.
//
// Costs are in B, the CPU time of a cold make build, so that a budget holds on any host.
//
// Every verdict is appended to bin/checks.tsv, with a hash of the working tree. The release check leaves out the units
// that have passed for the same tree, so it resumes after an interruption.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"
)

func main() {
	if err := dispatch(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}

func dispatch(args []string) error {
	if len(args) == 0 {
		return errors.New("expected check, integration, release-check or soak")
	}
	target, steps := args[0], args[1:]
	r := &runner{out: os.Stdout, meter: &meter{sample: timeSampleCompile}}
	switch target {
	case "check":
		r.runAll(selectUnits(checkPlan, integration, steps))
	case "integration":
		if r.run(build) {
			r.runAll(selectUnits(integrationPlan, integration, steps))
		}
	case "release-check":
		units := selectUnits(releasePlan, release, steps)
		if r.run(build) {
			r.runAll(r.resume(units, len(steps) == 0))
		}
	case "soak":
		return dispatchSoak(r, steps)
	default:
		return fmt.Errorf("unknown target %s", target)
	}
	return r.finish()
}

func dispatchSoak(r *runner, args []string) error {
	if len(args) == 0 {
		return errors.New("make soak requires MINUTES")
	}
	minutes, err := strconv.Atoi(args[0])
	if err != nil || minutes < 1 {
		return fmt.Errorf("MINUTES=%s: expected a positive number", args[0])
	}
	targets, err := selectTargets(minutes, args[1:])
	if err != nil {
		return err
	}
	if r.run(build) {
		r.soak(targets, time.Now().Add(time.Duration(minutes)*time.Minute))
	}
	return r.finish()
}

// selectUnits returns a plan's units for the given steps, or all of them. A step gets a unit of its own
// if the plan lacks it, or if variables say what the step is to run.
func selectUnits(plan []unit, tier tier, steps []string) (units []unit) {
	given := unit{tier: tier, run: os.Getenv("RUN"), flags: os.Getenv("FLAGS"), firstSeed: os.Getenv("FIRST_SEED"), seeds: os.Getenv("SEEDS")}
	isCustom := len(given.settings()) > 0
	if len(steps) == 0 && !isCustom {
		return plan
	}
	if len(steps) == 0 {
		for _, u := range plan {
			if !slices.Contains(steps, u.step) {
				steps = append(steps, u.step)
			}
		}
	}
	for _, step := range steps {
		planned := slices.DeleteFunc(slices.Clone(plan), func(u unit) bool { return u.step != step })
		if isCustom || len(planned) == 0 {
			given.step = step
			planned = []unit{given}
		}
		units = append(units, planned...)
	}
	return units
}

// resume sorts units so that a failure shows early: first those that failed last time, and then the cheapest.
// Units that need the host to themselves follow the others. With skipPassed, it leaves out those that have
// passed for this tree.
func (r *runner) resume(units []unit, skipPassed bool) []unit {
	records, tree := readRecords(), hashTree()
	units = slices.DeleteFunc(slices.Clone(units), func(u unit) bool {
		done := skipPassed && records.hasPassed(u, tree)
		if done {
			fmt.Fprintf(r.out, "done  %s\n", u)
		}
		return done
	})
	rank := func(u unit) int {
		switch {
		case records.failedLast(u):
			return 0
		case u.lane != alone:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(units, func(a, b unit) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.budget, b.budget))
	})
	return units
}
