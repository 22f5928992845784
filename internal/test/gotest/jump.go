package main

import (
	"fmt"
	"io"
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

// repeatAfterJump calls run, and calls it once more if it failed while the wall clock jumped, as it
// does when a paused virtual machine resumes. A running leader then raises the alarm clock_skew, as
// it should, and a test that expects a healthy cluster fails.
func repeatAfterJump(out io.Writer, lead func() time.Duration, run func() error) error {
	before := lead()
	err := run()
	jump := lead() - before
	if err == nil || jump.Abs() < jumpMin {
		return err
	}
	fmt.Fprintf(out, "the host's clock jumped by %v during this run; repeating it\n", jump.Round(time.Second))
	return run()
}
