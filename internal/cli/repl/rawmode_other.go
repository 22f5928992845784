//go:build !linux

package repl

// typedAhead returns false: only Linux turns a pending Ctrl-D into a zero byte.
func typedAhead(int) bool { return false }
