// Package arch contains only tests. They enforce the import rules of docs/internals/ARCHITECTURE.md,
// and keep the core free of goroutines, clocks, random sources, files and sockets.
package arch
