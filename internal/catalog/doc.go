// Package catalog finds objects, methods and schemas in what a cluster describes, and checks names and permissions
// against them. The Go client, the shell and the HTTP server share it.
package catalog
