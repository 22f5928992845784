package memory

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// The address space in use is rounded down to a multiple of reservedStep, so that the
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

// decommitMax is the largest ulimit -d for which decommit is enabled. Each gap in the heap
// becomes a separate mapping, so a larger heap could exceed the kernel's mapping limit.
const decommitMax = 1 << 30

// decommit makes the runtime unmap freed memory, and reports whether that is enabled. Freed
// memory would otherwise count against a small ulimit -d forever. The runtime reads the
// GODEBUG setting only at startup, so decommit re-executes the program.
func decommit() bool {
	var data unix.Rlimit
	if limit, err := fromRlimits(); err != nil || unix.Getrlimit(unix.RLIMIT_DATA, &data) != nil || limit != data.Cur || limit > decommitMax {
		return false
	}
	restoreStackLimit()
	settings := os.Getenv("GODEBUG")
	if path, err := os.Executable(); err == nil && !strings.Contains(settings, "harddecommit=") {
		os.Setenv("GODEBUG", strings.TrimPrefix(settings+",harddecommit=1", ","))
		execWithSmallStacks(path)
		_ = unix.Exec(path, os.Args, os.Environ()) // returns only on failure
	}
	return strings.Contains(settings, "harddecommit=1")
}

// A binary that links the C library, as one from go install does, gives each thread a stack of ulimit -s, as that was at
// startup. ulimit -d counts all of those stacks, although goroutines don't use them. At the usual 8 MiB each, they
// would take the memory that the heap's limit relies on.
const (
	threadStackBytes = 1 << 20
	// stackVariable passes the original limit to the re-executed program.
	stackVariable = "_SYNCSH_STACK_LIMIT"
)

// execWithSmallStacks re-executes the program with a ulimit -s of threadStackBytes. It returns if the limit is no higher
// than that, or on failure, as when the arguments need a larger stack.
func execWithSmallStacks(path string) {
	var stack unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_STACK, &stack) != nil || stack.Cur <= threadStackBytes {
		return
	}
	if unix.Setrlimit(unix.RLIMIT_STACK, &unix.Rlimit{Cur: threadStackBytes, Max: stack.Max}) != nil {
		return
	}
	_ = unix.Exec(path, os.Args, append(os.Environ(), fmt.Sprint(stackVariable, "=", stack.Cur)))
	_ = unix.Setrlimit(unix.RLIMIT_STACK, &stack) // a limit may always return to its earlier value
}

// restoreStackLimit undoes execWithSmallStacks for the programs that this one starts.
func restoreStackLimit() {
	original, err := strconv.ParseUint(os.Getenv(stackVariable), 10, 64)
	os.Unsetenv(stackVariable)
	var stack unix.Rlimit
	if err == nil && unix.Getrlimit(unix.RLIMIT_STACK, &stack) == nil {
		stack.Cur = original
		_ = unix.Setrlimit(unix.RLIMIT_STACK, &stack) // the lower limit suffices for most programs
	}
}
