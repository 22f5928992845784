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

// dropName makes the system delete a new file when it is closed. It takes ownership of f.
func dropName(f *os.File) (*os.File, error) {
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}
