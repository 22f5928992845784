//go:build !linux && !darwin && !freebsd

package doctor

import "errors"

func freeBytes(string) (uint64, error) {
	return 0, errors.New("free space can't be measured on this operating system")
}
