// Package api contains the object lookup, checks and JSON output shared by the Go client, the
// shell and the HTTP server.
package api
