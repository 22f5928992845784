package web

import (
	"context"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/lua/shape"
)

// Calls are prepared from a cached description, which a deploy through any node can make
// stale. Each use of the description is therefore checked:
//
//   - If a method is gone or its kind has changed, the state machine rejects the call
//     without effect. The call is then prepared again from a fresh description.
//   - A query's parameters are checked afterwards, against the description at the query's
//     index.
//   - A replicated call's parameter names can't be checked afterwards, so a call with named
//     arguments reads the description first.
//   - Result annotations are looked up at the call's index if they could affect the
//     response. The node has applied them already, unless they name a type of an unrelated
//     script.

// localMode returns the mode in which to read the local replica for a request in the given mode.
//
// It is stale only if the request is. After a stale read, the node expects more and keeps a
// version of the state for them, which makes every write copy tree nodes.
func localMode(request client.Mode) client.Mode {
	if request == client.Stale {
		return client.Stale
	}
	return client.Bounded(stalenessMax)
}

// maybeOutdated reports whether an outdated description could have caused an error.
func maybeOutdated(err error) bool {
	code := problemCode(err)
	return code == client.CodeNotFound || code == client.CodeBadArgument || code == client.CodeDenied || err == error(errNotPublic)
}

// describeAt returns a description that is at least as recent as index, or d if the lookup
// fails. The local replica is usually recent enough, so a quorum read is rarely needed.
func (a *account) describeAt(ctx context.Context, request client.Mode, d *description, index uint64) *description {
	for _, mode := range []client.Mode{localMode(request), client.Linearizable} {
		if d.confirmed.Load() >= index {
			break
		}
		if newer, err := a.describe(ctx, &options{mode: mode}, d.name, true); err == nil {
			d = newer
		}
	}
	return d
}

// describeJobAt is describeAt for j's object, within j's deadline.
func (a *account) describeJobAt(ctx context.Context, j *job, index uint64) *description {
	if j.d.confirmed.Load() >= index {
		return j.d
	}
	ctx, cancel := context.WithDeadline(ctx, j.by)
	defer cancel()
	return a.describeAt(ctx, j.mode, j.d, index)
}

// confirm records that the description was still current at index.
func (d *description) confirm(index uint64) {
	for was := d.confirmed.Load(); was < index && !d.confirmed.CompareAndSwap(was, index); {
		was = d.confirmed.Load()
	}
}

// reshape looks up j's result annotations if they could affect the JSON encoding of res.
func (a *account) reshape(ctx context.Context, j *job, res client.Result) {
	if j.d == nil || !dependOnShape(res.Values, j.returns.exact) {
		return
	}
	d := a.describeJobAt(ctx, j, res.Index)
	j.returns.declared = d.results(j.method)
	if d.confirmed.Load() < res.Index {
		j.warn("the method's annotations could not be read; if a deploy has just changed them, an empty table may have the wrong form")
	}
}

// results returns the shape of a method's results, or nil if the method is unknown.
func (d *description) results(method string) *shape.Results {
	_, declared, err := d.method(method)
	if err != nil {
		return nil
	}
	return shape.OfResults(declared.Returns, d.types())
}

// dependOnShape reports whether annotations could change how a result's values are written. In the plain form,
// lists are left as the node has sent them, since looking up the annotations would slow down many calls.
func dependOnShape(values []byte, exact bool) bool {
	r := codec.NewReader(values)
	return anyDependsOnShape(&r, r.Len(), exact)
}

// anyDependsOnShape is dependOnShape for the next n values of r. If it returns false, r has advanced past them.
func anyDependsOnShape(r *codec.Reader, n int, exact bool) bool {
	for range n {
		inner := 0
		switch kind := r.Peek(); {
		case kind == codec.KindArray && exact, kind == codec.KindMap && r.IsSequence():
			return true
		case kind == codec.KindArray:
			inner = r.Len()
		case kind == codec.KindMap:
			inner = 2 * r.MapLen()
		default:
			r.Raw()
			continue
		}
		if inner == 0 || anyDependsOnShape(r, inner, exact) {
			return true
		}
	}
	return false
}
