package wire

import "github.com/syncsh/syncsh/internal/command"

// OpenSession returns the request by which a client opens a session for its calls. The simulated client
// of specs sends it too, so that their calls are retried as real ones are.
//
// The session is private, because any other is bound to the name that it was opened for, and one client
// may act for many users.
func OpenSession() Request {
	return Request{Op: OpPropose, Payload: command.AppendOpenPrivate(nil)}
}
