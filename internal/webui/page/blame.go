package page

import (
	"context"
	"errors"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/webui/play"
	"github.com/syncsh/syncsh/internal/wire"
)

// A Blame lists the calls that changed a value, newest first.
type Blame struct {
	Calls []BlamedCall `json:"calls"`
	Notes []string     `json:"notes"` // why the list is empty, or may be incomplete
}

// A BlamedCall has the columns of a line of syncsh blame.
type BlamedCall struct {
	Index  uint64 `json:"index"`
	Time   string `json:"time"`
	Caller string `json:"caller"`
	Call   string `json:"call"`
	Values string `json:"values"`
	// Object is the one whose method was called. It is empty for any other command, such as an exec.
	Object string `json:"-"`
}

// blame replays the history until it has the result, or the page stops it.
func (c *Console) blame(ctx context.Context, p *tab, l location) (Blame, error) {
	if c.Blame == nil {
		return Blame{}, errors.New("history is read from a node's data directory; restart 'syncsh web' with --data DIR")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.beginJob(), cancel)()
	path, err := l.keys()
	if err != nil {
		return Blame{}, err
	}
	// Files have no permissions, so let a node check that the login may read the object.
	look, cancelLook := context.WithTimeout(ctx, c.lookTimeout)
	defer cancelLook()
	if _, err := c.tableReader(l.Object, nil).query(look, command.PageQuery{}); err != nil {
		return Blame{}, err
	}
	place, err := luaPath(l.Object, path)
	if err != nil {
		return Blame{}, err
	}
	select {
	case c.replaying <- struct{}{}:
		defer func() { <-c.replaying }()
	case <-ctx.Done():
		return Blame{}, ctx.Err()
	}
	found, err := c.Blame(ctx, place)
	if err != nil {
		return Blame{}, err
	}
	if err := c.withholdCalls(ctx, found.Calls); err != nil {
		return Blame{}, err
	}
	for i, call := range found.Calls {
		found.Calls[i].Call = play.WithoutREPLAdvice(call.Call)
	}
	return found, nil
}

// withheldCall replaces the text of a call that the login may not read.
const withheldCall = "(your login may not read this call)"

// withholdCalls leaves the text of a call only if the login may read its object, and that of another command
// only if it may read all objects. It asks a node each time, since permissions change.
func (c *Console) withholdCalls(ctx context.Context, calls []BlamedCall) error {
	ctx, cancel := context.WithTimeout(ctx, c.lookTimeout)
	defer cancel()
	_, err := c.client.Exec(ctx, wire.OpQuery, wire.Stale, command.AppendListMigrations(nil)) // requires read for all
	if !denied(err) {
		return err
	}
	readable := map[string]bool{"": false}
	for i, call := range calls {
		if _, known := readable[call.Object]; !known {
			_, err := c.tableReader(call.Object, nil).query(ctx, command.PageQuery{})
			readable[call.Object] = err == nil
		}
		if !readable[call.Object] {
			calls[i].Call = withheldCall
		}
	}
	return nil
}
