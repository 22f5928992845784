package memory

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// reservedStep is the unit to which the address space in use is rounded down, so that the
// result is the same at every start.
const reservedStep = 128 << 20

// fromRlimits returns the memory that ulimit -d and ulimit -v leave for the heap.
func fromRlimits() (uint64, error) {
	var data, space unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_DATA, &data); err != nil {
		return 0, err
	}
	if err := unix.Getrlimit(unix.RLIMIT_AS, &space); err != nil || space.Cur >= limitMax {
		return data.Cur, nil
	}
	// The runtime has reserved about 1 GiB of address space that the heap can't use.
	var pages uint64
	if statm, err := os.ReadFile("/proc/self/statm"); err == nil {
		_, _ = fmt.Sscan(string(statm), &pages) // on failure, nothing is subtracted
	}
	reserved := pages * uint64(os.Getpagesize()) / reservedStep * reservedStep
	return min(data.Cur, space.Cur-min(reserved, space.Cur)), nil
}
