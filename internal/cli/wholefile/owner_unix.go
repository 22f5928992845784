//go:build unix

package wholefile

import (
	"os"
	"syscall"
)

// keepOwner copies the owner and group from the given FileInfo to f.
func keepOwner(f *os.File, like os.FileInfo) error {
	s, ok := like.Sys().(*syscall.Stat_t)
	if !ok || (int(s.Uid) == os.Getuid() && int(s.Gid) == os.Getgid()) {
		return nil
	}
	return f.Chown(int(s.Uid), int(s.Gid))
}
