package wire

// Renewal is the mode with which the shell tells its client that an OpPropose is idempotent
// and must not wait for earlier calls. It never leaves the process.
const Renewal Mode = 0xff

// Local is implemented by the connection to a node in the same process.
type Local interface {
	// ReadStale runs a query in mode Stale on the caller's goroutine and returns the encoded
	// command.Result. If ok is false the caller sends it as a request instead.
	ReadStale(query []byte) (result []byte, ok bool)
	// WriteNow is Write that never waits: it writes all of b or nothing, and returns the count.
	WriteNow(b []byte) int
}
