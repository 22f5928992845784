package main

import (
	"os"

	"github.com/syncsh/syncsh/internal/cli/tty"
)

// newBar returns a progress bar on stderr, or nil with --json or without a terminal.
func newBar(json bool) *tty.Bar {
	if json {
		return nil
	}
	return tty.NewBar(os.Stderr)
}
