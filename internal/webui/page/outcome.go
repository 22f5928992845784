package page

import (
	"context"
	"errors"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// An outcome is what a call or an edit did, or would do.
type outcome struct {
	Results []string `json:"results,omitempty"` // of a call, in Lua notation
	Index   uint64   `json:"index,omitempty"`   // the log index of a change
	Undo    string   `json:"undo,omitempty"`    // the command that takes it back

	// The report of a dry run; see luatext.Preview.
	Text      string                `json:"text,omitempty"`
	Changes   []luatext.FieldChange `json:"changes,omitempty"`
	Remaining int                   `json:"remaining,omitempty"`
	Fails     bool                  `json:"fails,omitempty"` // it ended with an error

	failure string // the message of that error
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
	p, err := luatext.DryRunPreview(r)
	o := outcome{Text: p.Text, Changes: p.Fields, Remaining: p.Remaining}
	if failed, ok := errors.AsType[*command.Error](result.Err()); ok {
		o.Fails = true
		o.failure = failed.Message
	}
	return o, err
}
