package web

import (
	"context"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/jsonvalue"
)

// Calls are prepared with a cached description, which a deploy through any node may have
// outdated. Each use of it is therefore checked:
//
//   - A method's existence and kind: the state machine rejects the call without effect, and it
//     is prepared again with a fresh description.
//   - The parameters of a query: the description is compared afterwards, at the query's index.
//   - The parameter names of a replicated call can't be checked afterwards, so named arguments
//     cost a read first.
//   - The annotations of results: if they could matter, they are looked up at the call's index.

// maybeOutdated reports whether an outdated description could have caused an error.
func maybeOutdated(err error) bool {
	code := problemCode(err)
	return code == client.CodeNotFound || code == client.CodeBadArgument || code == client.CodeDenied
}

// describeAt returns a description that is current as of index or later, falling back to d
// on errors. The local replica is usually recent enough, which avoids a quorum read.
func (a *account) describeAt(ctx context.Context, d *description, index uint64) *description {
	for _, mode := range []client.Mode{client.Stale, client.Linearizable} {
		if d.confirmed.Load() >= index {
			break
		}
		if newer, err := a.describe(ctx, &options{mode: mode}, d.object.Name, true); err == nil {
			d = newer
		}
	}
	return d
}

// confirm records that the description was still current at index.
func (d *description) confirm(index uint64) {
	for was := d.confirmed.Load(); was < index && !d.confirmed.CompareAndSwap(was, index); {
		was = d.confirmed.Load()
	}
}

// reshape updates the annotations of a job's results if they affect how res is written.
func (a *account) reshape(ctx context.Context, j *job, res client.Result) {
	if j.d == nil {
		return
	}
	r := codec.NewReader(res.Values)
	for range r.Len() {
		if !jsonvalue.DependsOnShape(&r, j.returns.exact) {
			continue
		}
		d := a.describeAt(ctx, j.d, res.Index)
		if m, ok := d.object.Method(j.method); ok {
			j.returns.fields, j.returns.types = d.signature(m).Returns, d.signatures.Types
		}
		return
	}
}
