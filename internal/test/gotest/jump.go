package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// jumpMin is the step of the wall clock at which a node raises the alarm clock_skew.
const jumpMin = 10 * time.Second

var started = time.Now()

// wallClockLead returns how much further the wall clock has advanced than the monotonic clock since
// the process started.
func wallClockLead() time.Duration {
	now := time.Now()
	return now.Round(0).Sub(started) - now.Sub(started) // Round(0) drops the monotonic reading
}

// repeatAfterJump runs go test. If tests fail while the wall clock jumps, as it does when a paused virtual
// machine resumes, it runs those once more. A running leader raises the alarm clock_skew after such a jump,
// as it should, and a test that expects a healthy cluster fails.
func repeatAfterJump(args []string, r *report, lead func() time.Duration, goTest func([]string, *report) error) error {
	before := lead()
	err := goTest(args, r)
	jump := lead() - before
	if err == nil || jump.Abs() < jumpMin || !r.onlyTestsFailed() {
		return err
	}
	failed := maps.Clone(r.failedPackages)
	fmt.Fprintf(r.out, "the host's clock jumped by %v during this run; repeating the tests that failed\n", jump.Round(time.Second))
	r.failed = nil
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		errs = append(errs, goTest(withPackage(skipping(args, failed[name].settled()), name), r))
	}
	return errors.Join(errs...)
}

// onlyTestsFailed reports whether a failed run was complete, and has no failure that a repetition could hide:
// one of the compiler, or a crash or a data race, which another test may have caused.
func (r *report) onlyTestsFailed() bool {
	for _, p := range r.failedPackages {
		if !p.failed || p.unsound {
			return false
		}
	}
	return len(r.failedPackages) > 0 && len(r.running) == 0
}

// settled returns the top-level tests that have ended, and never failed.
func (p *packageRun) settled() []string {
	tests := slices.Sorted(maps.Keys(p.hasFailed))
	return slices.DeleteFunc(tests, func(test string) bool { return p.hasFailed[test] || strings.Contains(test, "/") })
}

// skipping returns arguments for go test that also skip the given tests. Selecting the others with -run would
// replace a selection of subtests, and enable long ones: see effort.Long.
func skipping(args, tests []string) []string {
	pattern := "^(" + strings.Join(tests, "|") + ")$"
	for i, arg := range args {
		if strings.HasPrefix(arg, "-skip=") || (i > 0 && args[i-1] == "-skip") {
			return slices.Concat(args[:i], []string{arg + "|" + pattern}, args[i+1:])
		}
	}
	return slices.Concat([]string{"-skip", pattern}, args)
}

// switches are the flags without a value that may precede the packages.
var switches = []string{"-v", "-race", "-short", "-failfast", "-cover", "-benchmem"}

// withPackage replaces the list of packages in the arguments for go test.
func withPackage(args []string, name string) []string {
	first := 0
	for first < len(args) && strings.HasPrefix(args[first], "-") {
		if !strings.Contains(args[first], "=") && !slices.Contains(switches, args[first]) {
			first++ // the flag's value
		}
		first = min(first+1, len(args))
	}
	end := first
	for end < len(args) && !strings.HasPrefix(args[end], "-") {
		end++
	}
	return slices.Concat(args[:first], []string{name}, args[end:])
}
