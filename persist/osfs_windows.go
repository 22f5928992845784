package persist

import (
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

var (
	diskFullErrors = []error{syscall.ENOSPC, windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL, windows.ERROR_DISK_QUOTA_EXCEEDED}
	// Replacing an open file, or removing a mapped one, is reported as "access denied".
	inUseErrors = []error{syscall.EBUSY, windows.ERROR_SHARING_VIOLATION, windows.ERROR_ACCESS_DENIED}
)

// renameWaitMax bounds the retries of a rename, and is well below an election timeout.
const renameWaitMax = 256 * time.Millisecond

// rename renames a file, and retries while the file is in use. Virus scanners briefly open
// each newly written file.
func rename(oldpath, newpath string) error {
	err := os.Rename(oldpath, newpath)
	for wait := time.Millisecond; inUse(err) && wait < renameWaitMax; wait *= 2 {
		time.Sleep(wait)
		err = os.Rename(oldpath, newpath)
	}
	return err
}

// dropName makes the system delete a new file when it is closed. It takes ownership of f. Windows shows
// the name until then.
func dropName(f *os.File) (*os.File, error) {
	f.Close()
	reopened, err := os.OpenFile(f.Name(), os.O_RDWR|windows.O_FILE_FLAG_DELETE_ON_CLOSE, 0)
	if err != nil {
		return nil, errors.Join(err, os.Remove(f.Name()))
	}
	return reopened, nil
}

func lockFile(f *os.File) error {
	const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, new(windows.Overlapped))
	if err == windows.ERROR_LOCK_VIOLATION || err == windows.ERROR_IO_PENDING {
		return ErrLocked
	}
	return os.NewSyscallError("LockFileEx", err)
}

// lockDir always fails. It is not needed, because Windows refuses to delete the open lock file.
func lockDir(string, bool) (*os.File, error) { return nil, errors.ErrUnsupported }

// syncDir does nothing: Windows cannot sync a directory, and NTFS journals renames in
// order.
func syncDir(string) error { return nil }
