//go:build linux || darwin

package node

import (
	"time"

	"golang.org/x/sys/unix"
)

// monotonic reads a monotonic clock that, unlike Go's, keeps running while the host is
// suspended. A lease must not outlive a suspension.
func monotonic() time.Duration {
	var t unix.Timespec
	if err := readClock(&t); err != nil {
		panic("node: failed to read the boot-time clock: " + err.Error()) // available since Linux 2.6.39 and macOS 10.12
	}
	return time.Duration(t.Nano())
}
