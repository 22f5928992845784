package page

import (
	"context"
	"math"
	"sync"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// probesMax bounds the verdicts that are remembered.
const probesMax = 1000

// permissions finds out what the login may do, so that the page offers nothing else. Only administrators
// can list permissions, so it sends requests that need one but can't have an effect. Nodes log every
// denied request, so each verdict is remembered until a page is loaded.
type permissions struct {
	mu       sync.Mutex
	verdicts map[string]bool // by the probe's payload
}

func (p *permissions) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.verdicts = nil
}

// probe reports whether a request gets past the check of its permission.
func (p *permissions) probe(ctx context.Context, c *client.Client, op wire.Op, payload []byte) (bool, error) {
	p.mu.Lock()
	allowed, known := p.verdicts[string(payload)]
	p.mu.Unlock()
	if known {
		return allowed, nil
	}
	_, err := c.Exec(ctx, op, wire.Stale, payload)
	if err != nil && !denied(err) && client.CodeOf(err) != client.CodeBadArgument {
		return false, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.verdicts == nil || len(p.verdicts) >= probesMax {
		p.verdicts = map[string]bool{}
	}
	p.verdicts[string(payload)] = !denied(err)
	return !denied(err), nil
}

// mayReadAll reports whether the login may read all objects, as a dry run of a call requires.
func (c *Console) mayReadAll() bool { return c.monitor.denial() == "" }

// mayDeploy reports whether the login may deploy and exec. It may then also call any method.
func (c *Console) mayDeploy(ctx context.Context) (bool, error) {
	if !c.mayReadAll() {
		return false, nil
	}
	return c.permissions.probe(ctx, c.client, wire.OpQuery, command.AppendExecQuery(nil, command.ExecReadOnly, "return", nil))
}

// mayUse reports whether the login may call a replicated method, or run a query.
func (c *Console) mayUse(ctx context.Context, object string, m command.Method) (bool, error) {
	if all, err := c.mayDeploy(ctx); all || err != nil {
		return all, err
	}
	invalidArgs := codec.AppendBool(nil, false) // no method can run with these
	if m.Kind == command.Replicated {
		// The leader rejects a call that is sent as a deploy, before the log and the call statistics.
		// With a session in the header, the client doesn't open one.
		call := command.AppendCall(nil, math.MaxInt64, 1, object, m.Name, invalidArgs)
		return c.permissions.probe(ctx, c.client, wire.OpDeploy, call)
	}
	if c.mayReadAll() {
		return true, nil
	}
	whole, err := c.permissions.probe(ctx, c.client, wire.OpQuery, command.AppendPageQuery(nil, command.PageQuery{Object: object}))
	if whole || err != nil {
		return whole, err
	}
	return c.permissions.probe(ctx, c.client, wire.OpQuery, command.AppendQuery(nil, object, m.Name, invalidArgs))
}
