//go:build !windows

package persist

import (
	"os"
	"syscall"
)

var (
	diskFullErrors = []error{syscall.ENOSPC, syscall.EDQUOT}
	inUseErrors    = []error{syscall.EBUSY} // an SMB mount returns this for a file that is open elsewhere
)

func rename(oldpath, newpath string) error { return os.Rename(oldpath, newpath) }
