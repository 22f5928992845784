package wire

// Renewal marks an OpPropose as an idempotent lease renewal, which the client does not
// queue behind earlier calls. The shell uses this mode, but it is never sent on the wire.
const Renewal Mode = 0xff

// Local is implemented by the connection to a node in the same process.
type Local interface {
	// ReadStale runs a query as a stale read on the caller's goroutine, and returns the
	// encoded command.Result. If ok is false, the caller must send a request instead.
	ReadStale(query []byte) (result []byte, ok bool)
	// WriteNow writes all of b or nothing, without blocking. It returns len(b) or 0.
	WriteNow(b []byte) int
}
