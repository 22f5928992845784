// Package wholefile writes files so that a failure, such as a full disk, leaves no empty or
// partial file behind.
//
// Create and Write write small files in place, so they don't protect against a crash during the
// write. CreateStaged and Replace do, by way of a temporary file in the same directory.
package wholefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// Create creates a file that must not already exist, and removes it if writing fails.
func Create(file string, content []byte, perm fs.FileMode) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return err
	}
	if err = errors.Join(fill(f, content), f.Close()); err != nil {
		return errors.Join(err, os.Remove(file))
	}
	return nil
}

// Write is like os.WriteFile, but restores the previous content if writing fails. It writes in
// place, so the file keeps its owner and links, and its directory need not be writable.
func Write(file string, content []byte, perm fs.FileMode) error {
	if _, err := os.Lstat(file); errors.Is(err, fs.ErrNotExist) {
		return Create(file, content, perm)
	}
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() { // a device, pipe or dangling link
		return os.WriteFile(file, content, perm)
	}
	old, err := os.ReadFile(file)
	if err != nil { // the file may still be writable
		return os.WriteFile(file, content, perm)
	}
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if err = fill(f, content); err != nil {
		if lost := fill(f, old); lost != nil {
			err = fmt.Errorf("%w; the file may be corrupt, because restoring its previous content failed too", err)
		}
	}
	return errors.Join(err, f.Close())
}

// fill makes content the file's content. It truncates last, so that a failed write does not
// release the blocks that the previous content needs.
func fill(f *os.File, content []byte) error {
	if _, err := f.WriteAt(content, 0); err != nil {
		return err
	}
	if err := f.Truncate(int64(len(content))); err != nil {
		return err
	}
	return f.Sync() // some file systems report a full disk only now
}
