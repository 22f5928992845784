//go:build !unix

package tty

import "os"

// notifyResize does nothing: there is no resize signal, so the next redraw picks up the
// size.
func notifyResize(chan<- os.Signal) {}
