package web

// A query may be public for the instances of a prototype, while the gateway's login may read much more. The name
// can pass to another prototype at any index, so the gateway checks each result before an anonymous caller gets it.

import (
	"bytes"
	"context"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// An indexRange is a closed range of log indexes.
type indexRange struct{ first, last uint64 }

var errObjectsChanged = &client.Error{Code: client.CodeNoLeader, Message: "objects were created or dropped during the query; retry"}

// dependsOnPrototype reports whether the caller may have a query's results only from some prototypes.
func (o *options) dependsOnPrototype(object, method string) bool {
	return o.isAnonymous() && !o.isPublic(object, "", method)
}

// checkPublicAt returns an error unless the method was public at index, for the object that had d's name then.
func (a *account) checkPublicAt(ctx context.Context, o *options, d *description, method string, index uint64) error {
	held, err := a.heldAt(ctx, d, index)
	if err == nil && !held {
		if d, err = a.describe(ctx, &options{mode: client.Linearizable}, d.name, true); err == nil {
			held, err = a.heldAt(ctx, d, index)
		}
	}
	switch {
	case err != nil:
		return err
	case !o.isPublic(d.name, d.prototype(), method):
		return errNotPublic
	case !held:
		return errObjectsChanged
	}
	return nil
}

// heldAt reports whether d certainly was the object's description at index: no description has changed between
// that index and one at which d was current.
func (a *account) heldAt(ctx context.Context, d *description, index uint64) (bool, error) {
	if r := d.unchanged.Load(); r != nil && r.first <= index && index <= r.last {
		return true, nil
	}
	confirmed := d.confirmed.Load()
	first, last := min(confirmed, index), max(confirmed, index)
	query := command.AppendCatalogQuery(nil, command.CatalogQuery{Since: first, Code: 1}) // any code leaves out the scripts
	res, err := a.client.Exec(ctx, client.OpQuery, client.Stale, query)
	if err == nil && res.Index < last {
		res, err = a.client.Exec(ctx, client.OpQuery, client.Linearizable, query)
	}
	if changes := codec.NewReader(res.Values); err != nil || changes.Len() > 0 {
		return false, err
	}
	d.unchanged.Store(&indexRange{first, res.Index})
	d.confirm(res.Index)
	return true, nil
}

// checkingPublic returns a callback for j's result that passes it to done if the caller may have it, and
// an error otherwise. It doesn't block.
func (a *account) checkingPublic(ctx context.Context, j *job, done func(client.Result, error)) func(client.Result, error) {
	return func(res client.Result, err error) {
		if err != nil && res.Index == 0 { // no method has run
			done(res, err)
			return
		}
		res.Values = bytes.Clone(res.Values)
		go func() {
			ctx, cancel := context.WithDeadline(ctx, j.by)
			defer cancel()
			if refusal := a.checkPublicAt(ctx, j.anonymous, j.d, j.method, res.Index); refusal != nil {
				res, err = client.Result{}, refusal
			}
			done(res, err)
		}()
	}
}
