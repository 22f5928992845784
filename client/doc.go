// Package client talks to a syncsh cluster.
//
//	c, err := client.Dial(ctx, client.Config{Addrs: []string{"127.0.0.1:7400"}})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//	values, err := c.Call(ctx, "counter", "inc", 5)
//	if client.CodeOf(err) == client.CodeTimeout {
//		// no answer in all of the call's time: it may have happened, once
//	}
//
// # What it promises
//
// A Client is used by any number of goroutines. It keeps one connection, to any
// node: nodes pass calls on to the leader. When the connection is lost or its
// node has no leader, it connects to another of the addresses given or learned.
// It prefers a near node: unless the first address connects within 50 ms, all are
// tried and the fastest wins. A client that had to settle for a distant node returns
// to a nearer one of Config.Addrs once that serves again.
//
// A call happens at most once, and exactly once when it is answered. The first
// call opens a session through the log; each carries the session, a serial, and
// up to which serial all have ended. A call whose answer is lost, because the
// connection broke, the leader changed or a node was silent, is asked again,
// through other nodes too, until its time is over; the cluster carries out a
// serial once and gives its first result to every try. At most 1,024 calls are
// under way in a session, counted from the oldest without an answer; more wait
// in the client. Deploys, creations, drops and settings are calls in this sense.
//
// CodeTimeout is left for a call that got no answer in all of its time, or whose
// session the cluster ended meanwhile (setting session_ttl): it may have
// happened. Once a later call of the client is answered, it can't happen any
// more. A session that has ended is replaced, and a call that was not tried in
// it before goes into the new one. CodeHappened says that a call happened, but
// its answer was lost and the result was too large to be kept for another try.
//
// A call that was not sent, or that a node answered with overloaded, no_leader
// or closed, had no effect and is tried again until its time is over. Queries
// are tried again always: also when the node is silent after a third of their time,
// and doesn't say either that it lives. A query that takes long is not begun twice.
//
// All errors of calls are *Error and have a Code. If the context or the timeout cut a call
// short, errors.Is also finds context.Canceled or context.DeadlineExceeded; the Code still
// says whether it may have happened.
//
// # Values
//
// Arguments may be nil, booleans, integers and floats of any size, strings,
// []byte (a string in scripts), slices, arrays, maps with such keys, structs, and
// pointers to these. Numbers of scripts are 64-bit floats; an integer that none
// of them equals is refused. So is nil in a slice; in a map it is an absent entry.
// Results are nil, bool, int64 (integral numbers), float64, string, []any,
// map[string]any when all keys are strings, else map[any]any. [Scan] converts them to
// the types that you want.
//
// A struct is a table of its exported fields, as in encoding/json. The tag "syncsh", or else
// "json", renames a field, skips it with "-", or has the option omitempty. A nil pointer is
// absent; a nil slice or map is empty, or absent with omitempty. A struct that marshals itself as
// text, such as time.Time, is a string.
//
// A time.Duration is an integer of nanoseconds, but the bundled objects expect seconds. Pass
// d.Seconds(), tag the field `syncsh:"ttl,seconds"`, or use the typed wrappers that
// "syncsh generate go" writes.
//
// # Locks and queues
//
// [Client.Hold] runs a function while it holds a lock, and [Client.Consume] processes the
// jobs of a queue. docs/GUARANTEES.md has their rules, and docs/GO.md is a guide to this package.
//
// # Where to start reading
//
// client.go has the calls, request.go the asynchronous form under them, session.go
// what makes further tries safe, conn.go one connection, connect.go how a connection
// is found, nearest.go how a nearer one, oneshot.go how round trips are saved,
// status.go the cluster at a glance, value.go the values, watch.go watches.
package client
