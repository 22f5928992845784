package page

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// permissions remembers the login's permissions until a page is loaded, so that the page offers nothing else.
type permissions struct {
	rights atomic.Pointer[access.Rights] // nil until they have been read
}

func (p *permissions) forget() { p.rights.Store(nil) }

// rights returns the login's permissions.
func (c *Console) rights(ctx context.Context) (access.Rights, error) {
	if known := c.permissions.rights.Load(); known != nil {
		return *known, nil
	}
	res, err := c.client.Exec(ctx, wire.OpQuery, wire.Stale, command.AppendPermissions(nil))
	if err != nil {
		return nil, err
	}
	values := codec.NewReader(res.Values)
	texts := codec.List(&values, (*codec.Reader).String)
	if err := values.End(); err != nil {
		return nil, err
	}
	rights := access.Rights{{Right: access.Admin}}
	if len(texts) > 0 { // a user has at least one permission, and a client that is no user may do everything
		if rights, err = access.ParseRights(texts); err != nil {
			return nil, err
		}
	}
	c.permissions.rights.Store(&rights)
	return rights, nil
}

// mayReadAll reports whether the login may read all objects, as a dry run of a call requires.
func (c *Console) mayReadAll() bool { return c.monitor.denial() == "" }

// mayDeploy reports whether the login may deploy and exec.
func (c *Console) mayDeploy(ctx context.Context) (bool, error) {
	rights, err := c.rights(ctx)
	return rights.Allow(access.Need{Right: access.Deploy}), err
}

// mayUse reports whether the login may call a replicated method, or run a query.
func (c *Console) mayUse(ctx context.Context, o command.Object, m command.Method) (bool, error) {
	rights, err := c.rights(ctx)
	return allowsMethod(rights, o, m), err
}

// mayRead reports whether the login may read an object's state.
func (c *Console) mayRead(ctx context.Context, o command.Object) (bool, error) {
	rights, err := c.rights(ctx)
	return rights.Reads(o.Name, prototypeOf(o)), err
}

func allowsMethod(rights access.Rights, o command.Object, m command.Method) bool {
	need := access.Need{Right: access.Read, Object: o.Name, Method: m.Name, Prototype: prototypeOf(o)}
	if m.Kind == command.Replicated {
		need.Right = access.Call
	}
	return rights.Allow(need)
}

// prototypeOf returns the name by which a permission for @PROTOTYPE covers an object.
func prototypeOf(o command.Object) string { return cmp.Or(o.Prototype, o.Name) }

// viewsOf returns the views of an object that the permissions allow. The object opens on the first.
func viewsOf(rights access.Rights, o command.Object) []string {
	var views []string
	isDenied := func(name string) bool {
		m, exists := o.Method(name)
		return exists && !allowsMethod(rights, o, m)
	}
	if isQueue(o) && !slices.ContainsFunc([]string{"qsize", "delayed"}, isDenied) && !(isDenied("list") && isDenied("details")) {
		views = append(views, "jobs")
	}
	if rights.Reads(o.Name, prototypeOf(o)) {
		views = append(views, "records", "timers")
	}
	return append(views, "methods", "source")
}
