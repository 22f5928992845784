//go:build !unix

package repl

// stopJob does nothing, because there is no job control.
func stopJob() {}
