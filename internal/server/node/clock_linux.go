package node

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// readClock reads CLOCK_BOOTTIME. The call is raw for the reason given in package socket.
func readClock(t *unix.Timespec) error {
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(t)), 0); errno != 0 {
		return errno
	}
	return nil
}
