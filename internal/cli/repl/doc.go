// Package repl implements the interactive shell: a line editor with completion, hints and
// history, the dot-commands, and in-process clusters for use without a server. A
// shell.Session executes the Lua input.
//
// Start with repl.go, which drives the terminal, and console.go, which processes lines from
// any source. dot.go defines the commands and embed.go the in-process clusters. cells.go
// implements multi-line editing on top of readline's single line.
package repl
