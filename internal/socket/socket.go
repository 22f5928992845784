// Package socket opens TCP connections, and reads and writes them with raw system calls.
//
// An ordinary system call wakes the runtime's monitor thread in case the call blocks. Under
// moderate load, that thread costs more than the calls. Go's sockets never block, so raw
// calls are safe.
package socket

// PartialWriter is implemented by the connections that Wrap wraps.
type PartialWriter interface {
	// WriteSome writes as much of b as fits without blocking, and returns the number of
	// bytes. It ignores errors, leaving them for the next Write.
	WriteSome(b []byte) int
}
