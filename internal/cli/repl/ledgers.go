package repl

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/builtin/ledger"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/cli/timers"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/sleep"
)

// conversionStalled is how long a conversion may make no progress. A batch usually takes milliseconds.
const conversionStalled = 30 * time.Second

// awaitLedgers waits until each ledger has all its payments in the table payments, so that a report may follow the
// deploy. It skips those that the login can't read, and so can't report on.
func awaitLedgers(ctx context.Context, c *client.Client, scripts []command.Script, w io.Writer) error {
	if !slices.ContainsFunc(scripts, func(s command.Script) bool { return s.Name == ledger.Script }) {
		return nil
	}
	source := scan.Source{Query: func(query []byte, _ bool) (command.Result, error) {
		return c.Exec(ctx, client.OpQuery, client.Linearizable, query)
	}}
	d, err := c.Describe(ctx)
	for _, o := range d.Objects {
		if err == nil && cmp.Or(o.Prototype, o.Name) == ledger.Name {
			err = awaitConversion(ctx, c, source, o.Name, w)
		}
	}
	switch {
	case err == nil, scan.IsDenied(err):
		return nil
	case ctx.Err() != nil:
		fmt.Fprintln(w, "the scripts are deployed and the ledger's conversion continues")
		return clierr.ErrInterrupted
	}
	return fmt.Errorf("the scripts are deployed and the ledger serves calls, but its payments may not all be converted: %w", err)
}

func awaitConversion(ctx context.Context, c *client.Client, source scan.Source, object string, w io.Writer) error {
	before := -1
	moved := time.Now()
	printed := moved
	for {
		left, converting, err := source.Unconverted(object)
		switch {
		case scan.IsDenied(err), scan.IsNoObject(err):
			return nil
		case err != nil || !converting:
			return err
		case left != before:
			before = left
			moved = time.Now()
		case time.Since(moved) > conversionStalled:
			return fmt.Errorf("the timer %s:%s has made no progress for %v; 'syncsh timers' shows why", object, ledger.ExpireMethod, conversionStalled)
		}
		if time.Since(printed) >= migrationProgress {
			if holds, _ := timers.Holds(ctx, c, []string{object}); len(holds) > 0 { // without the permission, the conversion stalls
				return fmt.Errorf("%s is held, so it converts them only after 'syncsh timers retry %d'", object, holds[0].ID)
			}
			fmt.Fprintf(w, "%s: converting its payments, %d left\n", object, left)
			printed = time.Now()
		}
		if !sleep.For(ctx, migrationPoll) {
			return ctx.Err()
		}
	}
}
