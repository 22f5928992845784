//go:build !linux

package tty

import "os"

// isReadable can't tell on this system whether a pipe has unread data, and assumes that it has none.
func isReadable(*os.File) bool { return false }
