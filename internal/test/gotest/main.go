// Command gotest runs "go test" with the given arguments, for the Makefile. Unlike go test,
// it ends with a count of the tests, and fails if no test or benchmark ran.
// If the variable CI is "true", it also fails if a test was skipped for lack of a tool.
// If the host's clock jumped during a run, the tests that failed are repeated once.
//
// If the variable TEST_RECORD names a file, a line is appended to it for each test and subtest. Its
// fields are separated by tabs: tier, result, package, test, seconds, and the reason for a skip.
//
// The message passed to t.Skip determines how a skipped test is listed:
//
//	t.Skip("tmux is not installed")       a missing tool
//	t.Skip("run by make release-check")   another target runs it: not listed
package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	r := newReport(os.Stdout, slices.Contains(args, "-v"))
	err := repeatAfterJump(args, r, wallClockLead, goTest)
	if file := os.Getenv("TEST_RECORD"); file != "" {
		err = errors.Join(err, appendRecord(file, r.record))
	}
	return cmp.Or(err, r.finish(os.Getenv("CI") == "true"))
}

// appendRecord appends the lines with a single write, since several targets may run side by side.
func appendRecord(file string, lines []string) error {
	tier := cmp.Or(os.Getenv("TEST_TIER"), "quick")
	var text []byte
	for _, line := range lines {
		text = fmt.Appendf(text, "%s\t%s\n", tier, line)
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Close())
}

// goTest runs "go test", and passes its events to r.
func goTest(args []string, r *report) error {
	// "go run" puts its own toolchain first on the PATH.
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	readErr := r.read(events)
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("go test: %w", err)
	}
	return readErr
}
