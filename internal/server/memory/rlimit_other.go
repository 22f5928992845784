//go:build !linux

package memory

import "errors"

// fromRlimits is unsupported: only Linux is known to apply rlimits to a Go heap.
func fromRlimits() (uint64, error) { return 0, errors.ErrUnsupported }

func decommit() bool { return false }
