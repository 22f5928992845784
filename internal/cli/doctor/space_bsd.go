//go:build darwin || freebsd

package doctor

import "golang.org/x/sys/unix"

// freeBytes returns the space available to unprivileged users on dir's file system.
func freeBytes(dir string) (uint64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, err
	}
	return uint64(max(st.Bavail, 0)) * uint64(st.Bsize), nil // the field types vary by platform
}
