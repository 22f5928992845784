//go:build !windows

package persist

import (
	"os"
	"syscall"
)

var (
	diskFullErrors = []error{syscall.ENOSPC, syscall.EDQUOT}
	inUseErrors    = []error{syscall.EBUSY} // on an SMB mount
)

func rename(oldpath, newpath string) error { return os.Rename(oldpath, newpath) }
