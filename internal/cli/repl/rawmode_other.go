//go:build !linux

package repl

// typedAhead is false: only Linux turns a waiting Ctrl-D into a zero byte.
func typedAhead(int) bool { return false }

// inForeground assumes that the process may change the terminal.
func inForeground(int) bool { return true }
