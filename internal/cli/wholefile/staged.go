package wholefile

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/syncsh/syncsh/persist"
)

// A StagingError is returned when CreateStaged can't create its temporary file, typically because
// the directory is missing or not writable.
type StagingError struct{ Err error }

func (e *StagingError) Error() string { return e.Err.Error() }

func (e *StagingError) Unwrap() error { return e.Err }

// CreateStaged calls write to fill a temporary file, which it then moves to path. It fails if path
// exists by then. Even after a crash, path is either complete or missing.
func CreateStaged(path string, write func(tmp string) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), persist.ScratchPattern)
	if err != nil {
		return &StagingError{err}
	}
	defer os.Remove(f.Name())
	if err := f.Close(); err != nil {
		return err
	}
	if err := write(f.Name()); err != nil {
		return err
	}
	if err := nameNew(f.Name(), path, os.Link); err != nil {
		return err
	}
	return persist.OSFS().SyncDir(filepath.Dir(path))
}

// nameNew makes the file at tmp available at path, and fails if path exists. It uses a hard
// link, which never replaces a file. On file systems without links, such as FAT, it checks
// that path is absent and then renames tmp.
func nameNew(tmp, path string, link func(from, to string) error) error {
	err := link(tmp, path)
	if err == nil || errors.Is(err, os.ErrExist) {
		return err
	}
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		return cmp.Or(err, fmt.Errorf("%s: %w", path, os.ErrExist))
	}
	return os.Rename(tmp, path)
}

// Replace atomically replaces a file's contents, using a synced temporary file. The
// owner and mode are copied from the like argument; if it is nil, the mode is 0600.
func Replace(file string, content []byte, like os.FileInfo) error {
	f, err := os.CreateTemp(filepath.Dir(file), "."+filepath.Base(file)+".*") // created with mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // no effect after a successful rename
	_, err = f.Write(content)
	if err == nil && like != nil {
		if err = keepOwner(f, like); err == nil { // set the owner before the mode grants access to others
			err = f.Chmod(like.Mode())
		}
	}
	if err == nil {
		err = f.Sync()
	}
	if err := cmp.Or(err, f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), file)
}
