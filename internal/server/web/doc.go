// Package web lets programs in that speak HTTP and JSON: calls, queries, live state,
// scripts, status, metrics. docs/HTTP.md is the reference.
//
// A Server talks to the cluster as any other client does, through one client.Client for
// each user: forwarding, sessions, further tries and rights are those that there are.
// It is handed connections by a node, or listens on loopback for `syncsh web`.
//
// Start with server.go, which has the requests; account.go is what is kept of a user,
// call.go how a call is carried out, watch.go how changes are streamed. Streams alone bypass the
// client on a node: they read its watches directly, which spares each a connection.
package web
