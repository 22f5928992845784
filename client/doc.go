// Package client is the Go client for syncsh, a replicated in-memory database whose
// transactions are Lua methods.
//
//	c, err := client.Dial(ctx, client.Config{Addrs: []string{"127.0.0.1:7400"}})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//	values, err := c.Call(ctx, "counter", "inc", 5)
//	if client.CodeOf(err) == client.CodeTimeout {
//		// The outcome is unknown: the call runs at most once, and may still do so.
//	}
//
// # Connections
//
// A Client is safe for concurrent use. It keeps one connection to any node, which forwards
// calls to the leader. If the connection is lost or the node has no leader, the client
// moves to another configured or discovered address. It prefers a nearby node: unless the
// first address connects within 50 ms, all are dialed and the fastest wins. A node that has
// recently failed to serve is used only if no other connects soon. After falling back to a
// distant node, the client returns to a closer one in Config.Addrs once that is ready again.
// Mirrors and live queries go to a random nearby node of Config.Addrs, unless the first address
// is a loopback address or [Client.Use] has chosen a node.
//
// The client requests the members' addresses every 10 s, so it follows a cluster whose hosts are
// replaced one by one.
//
// # Retries and errors
//
// A call runs at most once, and exactly once if it returns a result. The first call opens a
// session through the log, and every call carries the session id and a sequence number. If
// a response is lost because the connection broke, the leader changed or a node hung, the
// client retries through any node until the timeout. The cluster executes each sequence
// number once and returns the first result to every retry. A session has at most 1,024
// calls in flight, counted from the oldest without a response; further calls wait in the
// client. So do calls beyond the bytes that the network carries in about a second. One that
// waits too long fails with CodeOverloaded. Deploy, Create, Drop and SetSetting have the same
// guarantees. [Client.Lane] gives calls a session of their own.
//
// CodeTimeout means that the outcome is unknown: no response arrived before the timeout, or
// the context was cancelled, or the session expired (see the session_ttl setting). Such a call
// may still run later, so a query does not prove that it failed. But once a call that the same
// client made after the error gets a result, the earlier call can no longer take effect, unless
// one of them used a named lane. To ensure this, new calls wait until all calls before the one
// that failed have ended.
//
// An idle session is replaced before the next call if it has less than five minutes left, and less
// than half of session_ttl. It stays if that call has to keep an earlier one from taking effect. If
// a session expires anyway, the calls that cannot have run yet move to a new one.
// CodeHappened means that the call ran, but its response was lost and the result was too large
// to keep for a retry.
//
// A call that was not sent, or that a node rejected with overloaded, no_leader or closed,
// had no effect and is retried until the timeout. Queries are always safe to retry. A query
// also moves to another node if its node is silent for a third of the timeout and then
// fails a liveness probe. A query that is merely slow is not restarted. Cancelling a context
// makes the client leave its node only if that fails such a probe, or is not ready.
//
// Every error from a call is an *Error with a Code. If the context or the timeout
// interrupted the call, the error also wraps context.Canceled or context.DeadlineExceeded;
// the Code still says whether the call may have run.
//
// # Values
//
// Arguments may be nil, booleans, integers and floats of any size, strings, []byte (a
// string in scripts), slices, arrays, maps with boolean, numeric or string keys, structs,
// and pointers to these. Lua numbers are 64-bit floats, so an integer that a float cannot
// represent exactly is rejected. A nil in a slice is rejected too; in a map it is an absent
// entry. Results are nil, bool, int64 (for whole numbers), float64, string, []any,
// map[string]any if all keys are strings, or map[any]any. [Scan] converts them to other
// types.
//
// A struct is a table of its exported fields, as in encoding/json. The tag "syncsh", or
// else "json", renames a field, skips it with "-", or has the option omitempty. Other
// options of "json", such as string, are ignored. A nil pointer is absent; a nil slice or
// map is empty, or absent with omitempty. A struct that marshals itself as text, such as
// time.Time, is a string. MarshalJSON is never called, and a type that is no struct is sent
// as its underlying type.
//
// A time.Duration is sent only as a struct's field whose tag names its unit: `syncsh:"ttl,seconds"`, as the
// built-in objects expect, or `syncsh:"ttl,nanoseconds"`. Elsewhere pass d.Seconds(), or use the typed wrappers
// that "syncsh generate go" writes. Without the option seconds, a duration is scanned as nanoseconds.
//
// # Locks and queues
//
// [Client.Hold] runs a function while it holds a lock, and [Client.Consume] processes the
// jobs of a queue. docs/WORKERS.md has their rules, and docs/GO.md is a guide to this
// package.
//
// # Live data
//
// [Client.Watch] iterates over changes and events. [Client.Mirror] keeps a local copy of part
// of the state, and [Client.Live] of a query's result.
//
// # Source layout
//
// client.go has the synchronous API and request.go the asynchronous one beneath it.
// session.go makes retries safe, lane.go assigns calls to sessions, and window.go limits what
// is in flight. conn.go runs one connection, and connect.go and nearest.go choose the node.
// watch.go runs a watch across failovers, through a feed (feed.go): its own connection, or for
// mirrors and live queries the one in shared.go. warn.go has the warnings.
package client
