//go:build !linux

package interrupt

// inForeground assumes that the process may change the terminal.
func inForeground(int) bool { return true }
