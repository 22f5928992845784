package web

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// The server caches a description of each object that it calls: the methods, whether each is a
// query or a write, and their type annotations. Each deploy must invalidate that cache.
func TestDeploysInvalidateTheDescription(t *testing.T) {
	effort.Long(t)
	s := newSite(t, node.Config{})
	session := s.session()
	serial := 0
	for _, route := range []struct{ what, body string }{{"POST /v1/calls", `["x","m",1,2]`}, {"POST /v1/call/x/m", `[1,2]`}} {
		for _, keyed := range []bool{false, true} {
			for _, c := range []struct{ method, want string }{
				{"function X.query:m() return 1 end", `[1]`},
				{"function X.replicated:m() self.n = 2; return self.n end", `[2]`},
				{"function X.query:m() return self.n + 1 end", `[3]`},
				{"", `no method 'm'`},
				{"function X.replicated:m() return {} end", `[{}]`},
				{"---@return string[]\nfunction X.replicated:m() return {} end", `[[]]`},
				{"function X:m() end", `is a client-side method`},
			} {
				s.redefine(c.method)
				var header []string
				serial++
				if keyed {
					header = append(header, fmt.Sprintf("Idempotency-Key: %s.%d", session, serial))
				}
				if _, got := s.ask(route.what, route.body, header...); !strings.Contains(got, c.want) {
					t.Errorf("%s %v after %q: got %s, want %s", route.what, header, c.method, got, c.want)
				}
			}
		}
	}
	for _, kind := range []string{"query", "replicated"} {
		for _, params := range []string{"a, b", "b, a"} {
			s.redefine("function X." + kind + ":m(" + params + ") return a - b end")
			s.expect(200, `/"values":\[2\]`, "POST /v1/call/x/m", `{"a":3,"b":1}`)
		}
	}
	for _, kind := range []string{"number", "string"} {
		s.redefine("---@param a " + kind + "\nfunction X.query:m(a) return type(a) end")
		s.expect(200, `/"`+kind, "GET /v1/call/x/m/1", "")
	}
}

// dialModeRecorder returns a client of a new node, and the mode of each query that it sends.
func dialModeRecorder(t *testing.T) (*client.Client, chan client.Mode) {
	s := newSite(t, node.Config{})
	modes := make(chan client.Mode, 1000)
	proxy := &wiretest.Node{Handle: func(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
		if r.Op != wire.OpQuery {
			return b
		}
		modes <- r.Mode
		res, err := s.member.Exec(context.Background(), r.Op, r.Mode, r.Payload)
		if err != nil {
			t.Error(err)
		}
		return wire.AppendReply(b, r.ID, command.AppendOK(nil, res.Index, res.Values))
	}}
	addr, err := proxy.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(proxy.Stop)
	c, err := client.Dial(t.Context(), client.Config{Addrs: []string{addr}, Timeout: patience})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c, modes
}

// The JSON form of an empty table depends on the annotations at the call's index. Looking them up
// must not be a stale read unless the call is one, because that makes the node keep a version of
// its state, which slows writes.
func TestReshapeAvoidsStaleReads(t *testing.T) {
	c, modes := dialModeRecorder(t)
	empty, err := client.EncodeArgs([]any{})
	if err != nil {
		t.Fatal(err)
	}
	for _, request := range []client.Mode{client.Linearizable, client.Stale} {
		a := OfClient(c, nil).users[""]
		d, err := a.describe(t.Context(), &options{}, "counter", true)
		if err != nil {
			t.Fatal(err)
		}
		for len(modes) > 0 {
			<-modes
		}
		index := d.confirmed.Swap(0) // as if the call had come after the description
		j := &job{mode: request, d: d, method: "inc", by: time.Now().Add(patience)}
		a.reshape(t.Context(), j, client.Result{Index: index, Values: empty})
		if got := <-modes; (got == client.Stale) != (request == client.Stale) || got == client.Linearizable || len(modes)+len(j.warnings) > 0 {
			t.Errorf("a call in mode %v rereads the description in mode %v, with %d more reads and the warnings %q", request, got, len(modes), j.warnings)
		}
	}
}

func (s *site) redefine(method string) {
	s.t.Helper()
	if _, _, err := s.member.Deploy(s.t.Context(), []client.Script{{Name: "x.lua", Source: "local X = object('x', {strict = false})\n" + method}}); err != nil {
		s.t.Fatal(err)
	}
}

// Each line of a batch request is one call. If none of the calls could reach a leader, the whole
// request must fail as unavailable. Clients try another node after an HTTP status of 503 or 504,
// but not after errors in individual lines.
func TestBatchWithoutLeader(t *testing.T) {
	var x exchange
	for _, c := range []struct {
		err  error
		sent bool
		want client.Code
	}{
		{badArgument("null"), false, client.CodeOK},
		{&client.Error{Code: client.CodeNoLeader}, true, client.CodeNoLeader},
		{&client.Error{Code: client.CodeTimeout}, true, client.CodeTimeout},
		{&client.Error{Code: client.CodeNoLeader}, true, client.CodeTimeout},
		{nil, true, client.CodeOK},
		{&client.Error{Code: client.CodeNoLeader}, true, client.CodeOK},
	} {
		x.note(c.err, c.sent)
		if client.CodeOf(x.unavailable) != c.want {
			t.Errorf("after %v: got %v, want %v", c.err, x.unavailable, c.want)
		}
	}
}
