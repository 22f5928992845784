package web

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/shape"
	"github.com/syncsh/syncsh/internal/server/watch"
	"github.com/syncsh/syncsh/internal/wire"
)

// liveBodyBytesMax limits the JSON arguments of a live query, which are kept while it is open.
// The node's limit on their encoded form is lower.
const liveBodyBytesMax = 32 << 10

// A liveQuery is a mirror of a query's result. This struct holds the state that a mirror of a
// path does not need.
//
// The node runs the query with positional arguments, whose meaning was taken from the method's
// description. Named arguments and some path segments mean something else after a deploy has
// changed the parameters. So nothing is sent at an index until the description at that index
// is known, and the watch is restarted if it gives different arguments.
type liveQuery struct {
	body     []byte   // JSON arguments, or nil
	segments []string // URL path segments, instead of body

	d          *description
	declared   *shape.Results // nil unless the current result depends on it
	usesParams bool           // the arguments depend on d
	// invalid says why the request does not fit d. The watch then runs only for its progress,
	// and the client is sent this error in place of its results.
	invalid error
}

// getLiveQuery handles GET /v1/live/OBJECT/METHOD/ARG..., and the POST that makes it an item.
func (s *Server) getLiveQuery(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	if r.ContentLength != 0 {
		return badArgument("arguments belong in the path or in the body, not both")
	}
	segments, err := pathSegments(r, 5)
	if err != nil {
		return err
	}
	return s.serveLiveQuery(w, r, a, o, &liveQuery{segments: segments})
}

// postLiveQuery handles POST /v1/live/OBJECT/METHOD, whose body is that of a call.
func (s *Server) postLiveQuery(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	if r.ContentLength > liveBodyBytesMax {
		return tooLarge(liveBodyBytesMax)
	}
	body, release, err := a.bodies().read(w, r)
	release()
	if err != nil {
		return err
	}
	if len(body) > liveBodyBytesMax {
		return tooLarge(liveBodyBytesMax)
	}
	return s.serveLiveQuery(w, r, a, o, &liveQuery{body: bytes.Clone(bytes.TrimSpace(body))})
}

func (s *Server) serveLiveQuery(w http.ResponseWriter, r *http.Request, a *account, o *options, q *liveQuery) error {
	if o.read != "" {
		return badArgument("read=%s does not apply to a live query, whose progress records say how current it is", o.read)
	}
	st := newStream(a, o)
	st.live = q
	st.spec.Object = r.PathValue("object")
	st.spec.Method = r.PathValue("method")
	if err := st.setMirror(r); err != nil {
		return err
	}
	if err := st.bindFirst(r.Context()); err != nil {
		return err
	}
	return s.serveStream(w, r, st)
}

// parse returns the call that the request describes.
func (st *stream) parse() (*call, error) {
	q := st.live
	c := &call{object: st.spec.Object, method: st.spec.Method, segments: q.segments}
	if len(q.body) > 0 {
		args, release, err := st.a.bodies().parse(q.body)
		release()
		if err == nil {
			err = c.take(args)
		}
		if err != nil {
			return nil, err
		}
	}
	return c, nil
}

// bindFirst sets the query's arguments before it starts. A client that is reconnecting keeps
// its subscription even if they don't fit, since a later deploy may repair that.
func (st *stream) bindFirst(ctx context.Context) error {
	q := st.live
	c, err := st.parse()
	if err != nil {
		return err
	}
	ctx, cancel := st.o.within(ctx)
	defer cancel()
	q.usesParams = len(c.named) > 0 || slices.ContainsFunc(c.segments, ambiguous)
	for fresh := q.usesParams; ; fresh = true {
		d, err := st.a.describe(ctx, st.o, c.object, fresh)
		if err != nil {
			return retryable(err)
		}
		st.bind(c, d)
		switch {
		case q.invalid == nil:
			return nil
		case !fresh:
		case st.spec.HasValue && d.exists() && q.invalid != error(errNotPublic):
			return nil
		default:
			return q.invalid
		}
	}
}

// bind sets the query's arguments as d describes them.
func (st *stream) bind(c *call, d *description) {
	q := st.live
	q.d, st.spec.Args = d, nil
	j, err := c.prepare(d, st.o)
	switch {
	case err != nil:
		q.invalid = err
	case j.op != wire.OpQuery:
		q.invalid = badArgument("%s:%s changes the state: only a query can be live", c.object, c.method)
	default:
		q.invalid = nil
		st.spec.Args = encoded(c.args...)
	}
}

// checkArguments returns errRestart unless the watch's arguments were still right at index.
func (st *stream) checkArguments(index uint64) error {
	q := st.live
	if !q.usesParams && q.invalid == nil {
		return nil
	}
	d := st.describeAt(index)
	if d.confirmed.Load() < index {
		return &client.Error{Code: client.CodeNoLeader, Message: "the query's parameters could not be read"}
	}
	if d == q.d {
		return nil
	}
	c, err := st.parse()
	if err != nil {
		return err
	}
	args, invalid := st.spec.Args, q.invalid
	st.bind(c, d)
	switch {
	case q.invalid != nil && !st.spec.HasValue:
		return q.invalid
	case !bytes.Equal(args, st.spec.Args), fmt.Sprint(invalid) != fmt.Sprint(q.invalid):
		return errRestart
	}
	return nil
}

// describeAt is like account.describeAt, for the query's object.
func (st *stream) describeAt(index uint64) *description {
	if st.live.d.confirmed.Load() >= index {
		return st.live.d
	}
	ctx, cancel := st.o.within(st.a.server.ctx)
	defer cancel()
	return st.a.describeAt(ctx, st.o.mode, st.live.d, index)
}

// startLive is called when the query's watch has started at index. A client that is
// reconnecting may get no result for as long as a stepwise migration lasts, so its stream
// begins at once.
func (st *stream) startLive(index uint64) error {
	if st.begun || !st.spec.HasValue {
		return nil
	}
	if index > 0 { // an error that delays the first result may have no index
		if err := st.checkIndex(index); err != nil {
			return err
		}
	}
	return st.emit(fmt.Appendf(nil, "id: %s\n\n", st.id(st.spec.Seen)))
}

// result returns the record for a live query's result.
func (st *stream) result(u *watch.Update) ([]byte, error) {
	if err := st.checkIndex(u.Index); err != nil {
		return nil, err
	}
	if st.o.dependsOnPrototype(st.spec.Object, st.spec.Method) {
		ctx, cancel := st.o.within(st.a.server.ctx)
		defer cancel()
		if err := st.a.checkPublicAt(ctx, st.o, st.live.d, st.spec.Method, u.Index); err != nil {
			return nil, retryable(err)
		}
	}
	if st.live.invalid != nil {
		return st.failed(u.Index, st.live.invalid), nil
	}
	if st.a.server.node == nil {
		u = st.a.server.relayed.share(st.spec.Object, st.spec.Method, u)
	}
	if text := u.CachedText(st.encoding()); text != nil {
		return text, nil
	}
	res, err := command.ParseResult(u.Result)
	if err == nil && !st.reshape(res) { // a guess would be cached in u for all subscribers
		return nil, &client.Error{Code: client.CodeNoLeader, Message: "the query's annotations could not be read"}
	}
	return u.Text(st.encoding(), func(*watch.Update) ([]byte, error) {
		if err != nil {
			return st.failed(u.Index, err), nil
		}
		r := new(record).raw(`{"kind":"result","index":`).number(u.Index).raw(`,"values":[`)
		for i, value := range elements(shape.Apply(res.Values, st.live.declared)) {
			if i > 0 {
				r.raw(",")
			}
			if r.b, err = appendValue(r.b, value, st.o.exact); err != nil {
				return nil, err
			}
		}
		return r.raw("]}").b, nil
	})
}

func (st *stream) failed(index uint64, err error) []byte {
	return fmt.Appendf(nil, `{"kind":"failed","index":%d,"problem":%s}`, index, st.o.problemOf(err).json())
}

// delayed returns the record that says why a live query can't run for now.
func (st *stream) delayed(why string) []byte {
	problem := st.o.problemOf(&client.Error{Code: client.CodeOverloaded, Message: why})
	return fmt.Appendf(nil, `{"kind":"delayed","problem":%s}`, problem.json())
}

// lastIndex returns the highest index of a live query's updates, or 0 if all are delays.
func lastIndex(updates []*watch.Update) (index uint64) {
	for _, u := range updates {
		index = max(index, u.Index)
	}
	return index
}

// reshape looks up the result annotations if they could affect the JSON encoding of res. It
// returns false if they are needed but can't be read.
func (st *stream) reshape(res client.Result) bool {
	q := st.live
	q.declared = nil
	if !dependOnShape(res.Values, st.o.exact) {
		return true
	}
	d := st.describeAt(res.Index)
	q.declared = d.results(st.spec.Method)
	if !q.usesParams && d.exists() { // otherwise q.d stays the description that the arguments came from
		q.d = d
	}
	return d.confirmed.Load() >= res.Index
}
