// Package api contains the object lookup and JSON output shared by the shell and the HTTP
// server, so that the server need not import the shell.
package api
