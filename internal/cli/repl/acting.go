package repl

import (
	"context"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// actingColumnsMax limits the width of the name in the prompt.
const actingColumnsMax = 40

// looksLikeLua matches a name that is quoted, or followed by a semicolon, a comment, a call or a field.
var looksLikeLua = lazyregexp.New(`^["']|^\[\[|;$|\s--|\s\w+([({"]|[.:]\w)`)

// dotAs implements .as NAME, and .as without a name, which stops acting for a user.
func dotAs(ctx context.Context, c *Console, name string) error {
	login, ok := c.node.(*client.Client)
	if name == "" && ok && login.Acting() != "" {
		return &clierr.UsageError{Text: "this command can't stop acting for a user; omit --as, and begin with .as NAME instead"}
	}
	if name == "" {
		c.acting.Store(nil)
		return c.Session.Use(ctx, c.node)
	}
	if looksLikeLua.MatchString(name) {
		return &clierr.UsageError{Text: ".as takes the rest of the line as the name, so write it without quotes, a semicolon, a comment or code; for a name that contains those, use acting_as"}
	}
	if err := command.CheckActing(name); err != nil {
		return &clierr.UsageError{Text: err.Error()}
	}
	if !ok {
		return &clierr.UsageError{Text: ".as requires a running cluster"}
	}
	view := login.As(name)
	if _, err := view.NodeStatus(ctx); err != nil { // report a missing permission now, not with every input
		return err
	}
	if err := c.Session.Use(ctx, view); err != nil {
		return err
	}
	c.acting.Store(view)
	return nil
}

// sender returns the Node for requests that the log attributes to a user.
func (c *Console) sender() Node {
	if view := c.acting.Load(); view != nil {
		return view
	}
	return c.node
}

// actingText returns the part of the prompt that names the user of .as, if there is one.
func (c *Console) actingText() string {
	view := c.acting.Load()
	if view == nil {
		return ""
	}
	return " as " + tty.Cut(tty.Harmless(view.Acting()), actingColumnsMax)
}
