package repl

import "golang.org/x/sys/unix"

// typedAhead reports whether a complete line or a Ctrl-D is pending on a terminal that is
// about to enter raw mode, in which Linux delivers a pending Ctrl-D as a zero byte.
func typedAhead(fd int) bool {
	// Disable EOF handling, so that a Ctrl-D typed before the switch arrives unchanged.
	if mode, err := unix.IoctlGetTermios(fd, unix.TCGETS); err == nil {
		mode.Cc[unix.VEOF] = 0
		unix.IoctlSetTermios(fd, unix.TCSETS, mode) // entering raw mode reports any failure
	}
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return err != nil || n > 0
}

// inForeground reports whether the process may change the terminal without being stopped.
func inForeground(fd int) bool {
	group, err := unix.IoctlGetUint32(fd, unix.TIOCGPGRP)
	return err == nil && int(group) == unix.Getpgrp()
}
