// Command gotest runs "go test" with the given arguments, for the Makefile. Unlike go test,
// it ends with a count of the tests, and fails if no test or benchmark ran.
// If the variable CI is "true", it also fails if a test was skipped for lack of a tool.
// A run that failed while the host's clock jumped is repeated once.
//
// The message passed to t.Skip determines how a skipped test is listed:
//
//	t.Skip("tmux is not installed")       a missing tool
//	t.Skip("takes minutes: make memory")  another target runs it: not listed
package main

import (
	"cmp"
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
	var r *report
	err := repeatAfterJump(os.Stdout, wallClockLead, func() error {
		r = newReport(os.Stdout, slices.Contains(args, "-v"))
		return goTest(args, r)
	})
	return cmp.Or(err, r.finish(os.Getenv("CI") == "true"))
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
