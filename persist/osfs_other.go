//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly || windows)

package persist

import (
	"errors"
	"os"
)

// lockFile always fails. Two processes would corrupt a shared directory, and this platform
// has no lock that is released when the process exits.
func lockFile(*os.File) error { return errors.ErrUnsupported }

func lockDir(string, bool) (*os.File, error) { return nil, errors.ErrUnsupported }

func syncDir(string) error { return nil }
