package node

import "golang.org/x/sys/unix"

// readClock reads CLOCK_MONOTONIC, which on macOS includes the time spent suspended.
func readClock(t *unix.Timespec) error { return unix.ClockGettime(unix.CLOCK_MONOTONIC, t) }
