package wire

// Renewal is a mode that marks an OpPropose as an idempotent lease renewal, which the
// client does not queue behind earlier calls. The shell uses it; it is never sent on the
// wire.
const Renewal Mode = 0xff

// Local is implemented by the connection to a node in the same process.
type Local interface {
	// ReadStale runs a query in mode Stale on the caller's goroutine and returns the encoded
	// command.Result. If ok is false the caller sends it as a request instead.
	ReadStale(query []byte) (result []byte, ok bool)
	// WriteNow writes either all of b or nothing, without blocking, and returns the number
	// of bytes written.
	WriteNow(b []byte) int
}
