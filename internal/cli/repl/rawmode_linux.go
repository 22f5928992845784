package repl

import "golang.org/x/sys/unix"

// typedAhead reports whether the terminal has an unread line or Ctrl-D. It is called before
// switching to raw mode, in which Linux delivers an unread Ctrl-D as a zero byte.
func typedAhead(fd int) bool {
	// Disable EOF handling, so that a Ctrl-D typed from now on arrives unchanged.
	if mode, err := unix.IoctlGetTermios(fd, unix.TCGETS); err == nil {
		mode.Cc[unix.VEOF] = 0
		unix.IoctlSetTermios(fd, unix.TCSETS, mode) // if this fails, entering raw mode will fail too and report the error
	}
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return err != nil || n > 0
}
