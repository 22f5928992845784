package page

import (
	"context"
	"errors"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// An outcome is what a call or an edit did, or would do.
type outcome struct {
	Text  string `json:"text"`            // the results, or the report of a dry run
	Fails bool   `json:"fails,omitempty"` // the dry run ended with an error
	Index uint64 `json:"index,omitempty"` // the log index of a change
	Undo  string `json:"undo,omitempty"`  // the command that takes it back
}

// An unknownOutcome is the error of a command that may have run, or may still run.
type unknownOutcome struct{ error }

func (e unknownOutcome) Unwrap() error { return e.error }

// write proposes a command, which the client's session applies at most once.
func write(ctx context.Context, c *client.Client, cmd []byte) (command.Result, error) {
	r, err := c.Exec(ctx, wire.OpPropose, wire.Linearizable, cmd)
	failed, hasCode := errors.AsType[*command.Error](err)
	if err != nil && (!hasCode || failed.Code.Outcome() == command.Unknown) {
		return r, unknownOutcome{err}
	}
	return r, err
}

// dryRun sends a query that explains a call or a chunk.
func dryRun(ctx context.Context, c *client.Client, query []byte) (outcome, error) {
	r, err := c.Exec(ctx, wire.OpQuery, wire.Linearizable, query)
	if err != nil {
		return outcome{}, err
	}
	_, result, err := command.DecodeDryRun(r.Values)
	if err != nil {
		return outcome{}, err
	}
	text, err := shell.DryRunText(r)
	return outcome{Text: text, Fails: result.Err() != nil}, err
}
