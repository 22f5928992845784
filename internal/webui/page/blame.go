package page

import (
	"context"
	"errors"

	"github.com/syncsh/syncsh/internal/command"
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
	return c.Blame(ctx, place)
}
