//go:build !linux

package space

import "os"

// InMemory reports whether dir is on a file system that a reboot erases. Here that is unknown.
func InMemory(string) bool { return false }

// isWritable reports only whether dir is a directory.
func isWritable(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.IsDir()
}
