//go:build !linux

package space

import "os"

// isWritable reports only whether dir is a directory.
func isWritable(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.IsDir()
}
