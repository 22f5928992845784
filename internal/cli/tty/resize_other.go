//go:build !unix

package tty

import "os"

// notifyResize does nothing, because this platform has no resize signal.
func notifyResize(chan<- os.Signal) {}
