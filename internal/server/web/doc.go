// Package web implements the HTTP API: calls, queries, watches, scripts, status and
// metrics. docs/HTTP.md is the reference.
//
// A Server reaches the cluster through one client.Client per user, so forwarding, sessions,
// retries and permissions work as for any other client. It either receives its connections
// from a node or, for `syncsh web`, listens on loopback. A Gateway is such a server for
// `syncsh gateway`.
//
// Start with server.go, which defines the routes. account.go holds the per-user state,
// call.go executes calls, watch.go streams changes and live.go a query's results. shared.go
// carries many streams on one connection, and visitors.go keeps a proxy's visitors apart. On a
// node, streams bypass the client and read the node's watches directly, which saves a
// connection per stream. Elsewhere relay.go feeds them.
package web
