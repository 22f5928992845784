package interrupt

import "golang.org/x/sys/unix"

// inForeground reports whether the process is in the terminal's foreground process group.
func inForeground(fd int) bool {
	group, err := unix.IoctlGetUint32(fd, unix.TIOCGPGRP)
	return err == nil && int(group) == unix.Getpgrp()
}
