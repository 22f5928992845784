//go:build unix

package gateway

import (
	"os"

	"golang.org/x/sys/unix"
)

// versionOf returns a file's version, and whether that is known.
func versionOf(file *os.File) (fileVersion, bool) {
	var stat unix.Stat_t
	if unix.Fstat(int(file.Fd()), &stat) != nil {
		return fileVersion{}, false
	}
	return fileVersion{
		device: uint64(stat.Dev), inode: stat.Ino, size: stat.Size,
		modified: stat.Mtim.Nano(), changed: stat.Ctim.Nano(),
	}, true
}
