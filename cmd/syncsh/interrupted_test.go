package main

import (
	"context"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell"
)

// A command that is interrupted after it has sent a write says so. A read, or a write that was
// not sent, ends silently.
func TestInterruptedWrite(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	timeout := &client.Error{Code: client.CodeTimeout, Message: "context canceled; outcome unknown"}
	for err, want := range map[*client.Error]error{
		command.InDoubt(timeout): shell.ErrInterruptedWrite,
		timeout:                  clierr.ErrInterrupted,
		{Code: client.CodeNoLeader, Message: "not sent: context canceled"}: clierr.ErrInterrupted,
	} {
		if got := asInterrupted(ctx, &deploy.Error{Err: err}); got != want {
			t.Errorf("%v: got %v, want %v", err, got, want)
		}
	}
}
