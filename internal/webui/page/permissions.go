package page

import (
	"context"
	"sync"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// verdictsMax bounds the verdicts that are remembered.
const verdictsMax = 1000

// permissions finds out what the login may do, so that the page offers nothing else. Only administrators
// can list permissions, so it sends requests that need one but can't have an effect. Nodes log every
// denied request, so each verdict is remembered until a page is loaded.
type permissions struct {
	mu       sync.Mutex
	verdicts map[string]bool
}

func (p *permissions) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.verdicts = nil
}

// remember returns the verdict with the given key, and calls judge if there is none yet.
func (p *permissions) remember(key string, judge func() (bool, error)) (bool, error) {
	p.mu.Lock()
	allowed, known := p.verdicts[key]
	p.mu.Unlock()
	if known {
		return allowed, nil
	}
	allowed, err := judge()
	if err != nil {
		return false, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.verdicts == nil || len(p.verdicts) >= verdictsMax {
		p.verdicts = map[string]bool{}
	}
	p.verdicts[key] = allowed
	return allowed, nil
}

// probe reports whether a request gets past the check of its permission.
func (c *Console) probe(ctx context.Context, op wire.Op, payload []byte) (bool, error) {
	_, err := c.client.Exec(ctx, op, wire.Stale, payload)
	if err != nil && !denied(err) && client.CodeOf(err) != client.CodeBadArgument {
		return false, err
	}
	return !denied(err), nil
}

// mayReadAll reports whether the login may read all objects, as a dry run of a call requires.
func (c *Console) mayReadAll() bool { return c.monitor.denial() == "" }

// mayDeploy reports whether the login may deploy and exec. It may then also call any method.
func (c *Console) mayDeploy(ctx context.Context) (bool, error) {
	if !c.mayReadAll() {
		return false, nil
	}
	return c.permissions.remember("deploy", func() (bool, error) {
		return c.probe(ctx, wire.OpQuery, command.AppendExecQuery(nil, command.ExecReadOnly, "return", nil))
	})
}

// mayUse reports whether the login may call a replicated method, or run a query.
func (c *Console) mayUse(ctx context.Context, o command.Object, m command.Method) (bool, error) {
	if all, err := c.mayDeploy(ctx); all || err != nil {
		return all, err
	}
	key := o.Name + ":" + m.Name + " of " + o.Prototype // a name may pass to another prototype
	if m.Kind == command.Replicated {
		return c.permissions.remember("call "+key, func() (bool, error) { return c.mayCall(ctx, o.Name, m.Name) })
	}
	if whole, err := c.mayRead(ctx, o); whole || err != nil {
		return whole, err
	}
	return c.permissions.remember("query "+key, func() (bool, error) {
		return c.probe(ctx, wire.OpQuery, command.AppendQuery(nil, o.Name, m.Name, invalidArgs))
	})
}

// mayRead reports whether the login may read an object's state.
func (c *Console) mayRead(ctx context.Context, o command.Object) (bool, error) {
	if c.mayReadAll() {
		return true, nil
	}
	return c.permissions.remember("read "+o.Name+" of "+o.Prototype, func() (bool, error) {
		return c.probe(ctx, wire.OpQuery, command.AppendPageQuery(nil, command.PageQuery{Object: o.Name}))
	})
}

// invalidArgs are arguments with which no method can run.
var invalidArgs = codec.AppendBool(nil, false)

// mayCall asks the node. A probe can't tell, because a permission by prototype is checked only when the call runs.
func (c *Console) mayCall(ctx context.Context, object, method string) (bool, error) {
	res, err := c.client.Exec(ctx, wire.OpQuery, wire.Stale, command.AppendCallable(nil, object, method))
	if denied(err) {
		return false, nil
	}
	values := codec.NewReader(res.Values)
	return err == nil && values.Len() == 1 && values.Bool(), err
}
