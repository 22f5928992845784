// Package web implements the HTTP API: calls, queries, watches, scripts, status and
// metrics. docs/HTTP.md is the reference.
//
// A Server reaches the cluster through one client.Client per user, so forwarding, sessions,
// retries and permissions work as for any other client. It either receives its connections
// from a node or, for `syncsh web`, listens on loopback. A Gateway is such a server for
// `syncsh gateway`.
//
// Start with server.go, which defines the routes. account.go holds the per-user state,
// exchange.go executes calls, batch.go many at once, watch.go streams changes and live.go a query's results. shared.go
// carries many streams on one connection, and visitors.go keeps a proxy's visitors apart. On a
// node, streams bypass the client and read the node's watches directly, which saves a
// connection per stream. Elsewhere relay.go feeds them.
//
// On a shared stream, the subscriptions take turns to write, and queue nothing outside the node's
// budget.
//
// # The life of a request
//
//	POST /v1/call/counter/inc   the node hands the connection to this package
//	  -> server.go              checks host and origin, authenticates, routes
//	  -> exchange.go            looks the method up in a cached description
//	  -> call.go                turns JSON into a command or query
//	  -> job.go                 sends it through the user's in-process client.Client, in the method's lane
//
// A batch of one call takes the same path, and line.go only reads and writes its other format.
//
// Each login caches the names of the objects that it sees. It shares their methods and the parsed
// scripts with all logins that see the same scripts (describe_cache.go, describe_code.go).
//
// A session is the unit of order and of the leader's fair shares, and one unanswered call stops it
// after 1,024 more. So each method that has calls in flight gets a lane with its own session. A Go
// client doesn't do so by itself, because it promises that a call which timed out can't run after a
// later one.
package web
