package wire

// Renewal is the mode by which the shell marks an OpPropose as idempotent, so that the
// client does not queue it behind earlier calls. It is never sent on the wire.
const Renewal Mode = 0xff

// Local is implemented by the connection to a node in the same process.
type Local interface {
	// ReadStale runs a query in mode Stale on the caller's goroutine and returns the encoded
	// command.Result. If ok is false the caller sends it as a request instead.
	ReadStale(query []byte) (result []byte, ok bool)
	// WriteNow is a non-blocking Write. It writes all of b or nothing, and returns the
	// count.
	WriteNow(b []byte) int
}
