package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/syncsh/syncsh/persist"
)

// createWhole calls write to fill a temporary file, which it then moves to path. It fails if path
// exists by then.
func createWhole(path string, write func(tmp string) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), persist.ScratchPattern)
	if err != nil {
		return usage("%v", err)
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
