package repl

import (
	"context"
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/shell"
)

const execCommand = ".exec "

func dotExec(ctx context.Context, c *Console, arg string) error {
	if arg == "" {
		return &clierr.UsageError{Text: ".exec requires Lua code, such as '.exec counter.value = 5'; put several lines between do and end"}
	}
	c.line-- // the line is counted again when the pending input ends
	c.pending, c.chunk = []string{execCommand + arg}, true
	_, err := c.continueChunk(ctx)
	return err
}

// continueChunk runs the pending .exec command if its Lua code is complete. On a terminal, it
// first shows what the code would change, and asks for confirmation.
func (c *Console) continueChunk(ctx context.Context) (more bool, err error) {
	chunk := shell.Chunk{Source: strings.TrimPrefix(strings.Join(c.pending, "\n"), execCommand)}
	if chunk.Incomplete() {
		return true, nil
	}
	c.reset()
	if c.confirm == nil {
		return false, c.Session.Exec(ctx, chunk)
	}
	if hasEffects, err := c.Session.ExecDryRun(ctx, chunk); err != nil || !hasEffects {
		return false, err
	}
	if !c.confirm("Apply these changes?") {
		fmt.Fprintln(c.out, "not applied")
		return false, nil
	}
	if err := c.Session.Exec(ctx, chunk); err != nil {
		return false, err
	}
	fmt.Fprintln(c.out, "applied")
	return false, nil
}
