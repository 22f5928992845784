//go:build !windows

package backupfile

import "os"

// dropName turns a new file into one that the system deletes when it is closed, or the process ends.
// It takes ownership of f.
func dropName(f *os.File) (*os.File, error) {
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}
