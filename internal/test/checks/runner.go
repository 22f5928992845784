package main

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const logsDir = "bin/logs"

// overBudget is the ratio to its budget from which a unit is marked. Hosts are too noisy for that to be a failure.
const overBudget = 1.25

// A runner runs units, prints their verdicts and records them.
type runner struct {
	out   io.Writer
	meter *meter

	mu           sync.Mutex
	passedTests  int
	failedTests  int
	failed       []unit
	cost, budget float64 // in B
	lacksBudget  bool    // a unit without a budget has run
}

// runAll runs every unit, even after a failure. Consecutive units run side by side, unless their lane is alone.
func (r *runner) runAll(units []unit) {
	for len(units) > 0 {
		end := slices.IndexFunc(units, func(u unit) bool { return u.lane == alone })
		if end < 0 {
			end = len(units)
		}
		end = max(end, 1)
		r.runSideBySide(units[:end])
		units = units[end:]
	}
}

func (r *runner) runSideBySide(units []unit) {
	var workers sync.WaitGroup
	for _, lane := range []lane{alone, waiting, computing} {
		queue := make(chan unit, len(units))
		for _, u := range units {
			if u.lane == lane {
				queue <- u
			}
		}
		close(queue)
		for range unitsPerLane {
			workers.Go(func() {
				for u := range queue {
					r.run(u)
				}
			})
		}
	}
	workers.Wait()
}

// run runs a unit, and reports whether it has passed.
func (r *runner) run(u unit) bool {
	secondsPerB := r.meter.secondsPerB()
	rec := record{tree: hashTree(), tier: u.tier, unit: u.String(), verdict: passed}
	began := time.Now()
	output, cpu, err := execute(u)
	rec.wall = time.Since(began)
	rec.cpu = cpu
	missing := missingTools.FindAllString(output, -1)
	switch {
	case err != nil:
		rec.verdict = failed
	case len(missing) > 0 || hashTree() != rec.tree:
		rec.verdict = incomplete
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.count(output, err)
	if err = errors.Join(err, rec.save()); err != nil {
		r.failed = append(r.failed, u)
		fmt.Fprintf(r.out, "%s%v\nFAIL  ", output, err)
	} else {
		fmt.Fprintf(r.out, "%sok    ", strings.Join(missing, ""))
	}
	cost := cpu.Seconds() / secondsPerB
	r.cost += cost
	r.budget += u.budget
	r.lacksBudget = r.lacksBudget || u.budget == 0
	fmt.Fprintf(r.out, "%s (%.0f s; CPU %.0f s, %s)\n", u, rec.wall.Seconds(), cpu.Seconds(), costText(cost, u.budget))
	return err == nil
}

var (
	// missingTools matches the reports of package gotest and of .ci/missing.
	missingTools = regexp.MustCompile(`(?m)^(skipped, because a tool is missing:\n(  .*\n)*|\w+ skipped: .*\n)`)
	testCounts   = regexp.MustCompile(`(?m)^(\d+) passed, (\d+) failed$`)
)

// count adds the tests in a unit's output. A unit that fails outside its tests counts as one failure.
func (r *runner) count(output string, err error) {
	before := r.failedTests
	for _, counts := range testCounts.FindAllStringSubmatch(output, -1) {
		passed, _ := strconv.Atoi(counts[1])
		failed, _ := strconv.Atoi(counts[2])
		r.passedTests += passed
		r.failedTests += failed
	}
	if err != nil && r.failedTests == before {
		r.failedTests++
	}
}

func costText(cost, budget float64) string {
	switch {
	case budget == 0:
		return fmt.Sprintf("%.2f B", cost)
	case cost > overBudget*budget:
		return fmt.Sprintf("%.2f B of %.1f, OVER BUDGET", cost, budget)
	}
	return fmt.Sprintf("%.2f B of %.1f", cost, budget)
}

// execute runs a unit's step. The CPU time includes that of every process that the step has waited for.
func execute(u unit) (output string, cpu time.Duration, err error) {
	if err := os.MkdirAll(logsDir, 0o755); err != nil {
		return "", 0, err
	}
	log, err := os.Create(logPath(u))
	if err != nil {
		return "", 0, err
	}
	defer log.Close()
	cmd := exec.Command(".ci/step", u.step)
	if u.lane == computing {
		cmd = exec.Command("nice", ".ci/step", u.step)
	}
	// MAKEFLAGS would pass the variables of the outer make to an inner one, in place of the unit's.
	cmd.Env = slices.Concat(os.Environ(), u.variables(), []string{"TEST_TIER=" + string(u.tier), "TEST_ROTATION=" + rotation(u), "MAKEFLAGS="})
	cmd.Stdout = log
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return "", 0, err
	}
	err = cmd.Wait()
	text, readErr := os.ReadFile(log.Name())
	return string(text), cpuOf(cmd), errors.Join(err, readErr)
}

func cpuOf(ended *exec.Cmd) time.Duration {
	return ended.ProcessState.UserTime() + ended.ProcessState.SystemTime()
}

// logPath returns the file for a unit's output. A checksum tells apart the units of one step.
func logPath(u unit) string {
	name := strings.ReplaceAll(u.step, "/", "-")
	if u.run != "" || u.flags != "" {
		name += fmt.Sprintf("-%08x", crc32.ChecksumIEEE([]byte(u.String())))
	}
	return filepath.Join(logsDir, name+".txt")
}

// rotation returns the number by which a step picks its sample: that of the commits so far.
// A unit that selects its tests takes no sample.
func rotation(u unit) string {
	if u.run != "" {
		return ""
	}
	count, _ := exec.Command("git", "rev-list", "--count", "HEAD").Output() // a source archive has no commits
	return strings.TrimSpace(string(count))
}

// finish prints the totals, and returns an error if a unit has failed.
func (r *runner) finish() error {
	if r.lacksBudget {
		r.budget = 0
	}
	fmt.Fprintf(r.out, "in all %s; B is %.0f s of this host's CPU\n", costText(r.cost, r.budget), r.meter.secondsPerB())
	for _, u := range r.failed {
		fmt.Fprintf(r.out, "failed: %s\n", u.command())
	}
	fmt.Fprintf(r.out, "%d passed, %d failed\n", r.passedTests, r.failedTests)
	if len(r.failed) > 0 {
		return errors.New("each command above repeats a unit that has failed")
	}
	return nil
}
