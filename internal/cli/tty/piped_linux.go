package tty

import (
	"os"

	"golang.org/x/sys/unix"
)

// isReadable reports whether a pipe has unread data.
func isReadable(pipe *os.File) bool {
	n, err := unix.IoctlGetUint32(int(pipe.Fd()), unix.TIOCINQ)
	return err == nil && n > 0
}
