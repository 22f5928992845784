package web

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// shapes is a script whose Lua tables cover every way in which a table can be encoded as JSON. They
// are large enough to be sent in several pages.
const shapes = `local S = object "shapes"
local function filled(key, n)
  local t = {}
  for i = 1, n or 900 do t[key(i)] = ("v"):rep(100) .. i end
  return t
end
function S:init()
  local function name(i) return "k" .. i end
  local function number(i) return i end
  self.names, self.list, self.small = filled(name), filled(number), {a = 1, b = 1}
  self.sparse = filled(function(i) return i * 2 end)
  self.mixed, self.collides, self.binary = filled(name), filled(name), filled(name)
  self.mixed[7], self.mixed[true], self.mixed["2"] = 1, 2, 3
  self.collides[1.5], self.collides["1.5"] = 1, 2
  self.binary["z\255"] = filled(number)
  self.special = {["$map"] = filled(name)}
  self.nested = {filled(name), 1, {filled(number)}}
end
function S.replicated:move() self.small.a, self.small.b = self.small.a + 1, self.small.b - 1 end
function S.replicated:say(topic, n) for i = 1, n do emit(topic, i) end end
`

// forBothServers runs a test twice: against the HTTP server that is built into a node, and against
// a standalone HTTP server that relays requests to the node through a client.
func forBothServers(t *testing.T, test func(*testing.T, *site, context.Context)) {
	for _, name := range []string{"node", "client"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, node.Config{})
			s.expect(200, `/report`, "PUT /v1/scripts/shapes.lua", shapes)
			if name == "client" {
				server := httptest.NewServer(s.serverOfClient().http.Handler)
				t.Cleanup(server.Close)
				s.url = server.URL
			}
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			test(t, s, ctx)
		})
	}
}

// streamRecord is one update that the server sends for a watch, a mirror or a live query. Kind says
// what it is, such as "change", "result" or "progress".
type streamRecord struct {
	Kind, Stream   string
	Index, Elapsed uint64
	Path, Keys     []any
	Values         []any
	Value          json.RawMessage
	More           bool
	Problem        problem
}

// records opens a stream of server-sent events, each of which holds a JSON array of streamRecord
// values. It returns a function that yields the next streamRecord, and the id of the event that
// contained it.
func (s *site) records(ctx context.Context, path string, headers ...string) (next func() (streamRecord, string)) {
	nextEvent := s.events(ctx, path, headers...)
	var rest []streamRecord
	var id string
	return func() (r streamRecord, _ string) {
		s.t.Helper()
		if len(rest) == 0 {
			var data string
			if id, data = nextEvent(); json.Unmarshal([]byte(data), &rest) != nil {
				s.t.Fatalf("%s: malformed message %.300q", path, data)
			}
		}
		r, rest = rest[0], rest[1:]
		return r, id
	}
}

func (s *site) state(path string) (value json.RawMessage, index uint64) {
	var res struct {
		Values []json.RawMessage
		Index  uint64
	}
	if _, text := s.ask("GET /v1/state/"+path, ""); json.Unmarshal([]byte(text), &res) != nil || len(res.Values) != 1 {
		s.t.Fatalf("%s: %.300s", path, text)
	}
	return res.Values[0], res.Index
}

// A watch begins by sending the current value, which the server encodes piece by piece if it is
// large. The resulting JSON must equal what a plain read of the same state returns.
func TestPagedInitialValue(t *testing.T) {
	effort.Long(t)
	forBothServers(t, func(t *testing.T, s *site, ctx context.Context) {
		for _, path := range []string{"shapes?values=plain", "shapes?values=exact", "shapes/list", "shapes/small/a", "shapes/none"} {
			got, _ := s.records(ctx, "/v1/watch/"+path)()
			want, _ := s.state(path)
			var a, b any
			if err := errors.Join(json.Unmarshal(got.Value, &a), json.Unmarshal(want, &b)); err != nil || got.Kind != "picture" || !reflect.DeepEqual(a, b) {
				t.Errorf("%s: a %s of %d bytes differs from the state of %d", path, got.Kind, len(got.Value), len(want))
			}
		}
	})
}

// A mirror receives a large initial value in several pages. addPage adds the entries of one page to
// the nested table at the given path, and returns the updated top-level table.
func addPage(table any, path []any, page streamRecord) any {
	list, isList := table.([]any)
	switch {
	case len(path) > 0 && isList:
		i := int(path[0].(float64)) - 1
		list[i] = addPage(list[i], path[1:], page)
	case len(path) > 0:
		m := table.(map[string]any)
		m[path[0].(string)] = addPage(m[path[0].(string)], path[1:], page)
	case isList:
		return append(list, page.Values...)
	default:
		for i, key := range page.Keys {
			table.(map[string]any)[key.(string)] = page.Values[i]
		}
	}
	return table
}

func TestMirrorLoads(t *testing.T) {
	effort.Long(t)
	forBothServers(t, func(t *testing.T, s *site, ctx context.Context) {
		for _, field := range []string{"names", "list", "nested", "small", "none"} {
			next := s.records(ctx, "/v1/mirror/shapes/"+field)
			var got, want any
			load, _ := next()
			if err := json.Unmarshal(load.Value, &got); err != nil || load.Kind != "load" {
				t.Fatalf("%s starts with %s: %v", field, load.Kind, err)
			}
			r, _ := next()
			for ; r.Kind == "page"; r, _ = next() {
				got = addPage(got, r.Path[1:], r)
			}
			state, _ := s.state("shapes/" + field)
			if err := json.Unmarshal(state, &want); err != nil || !reflect.DeepEqual(got, want) || r.Kind != "progress" || r.Index != load.Index {
				t.Errorf("%s differs from the state, or ends with %s at %d", field, r.Kind, r.Index)
			}
		}
	})
}

func TestMirrorFollows(t *testing.T) {
	effort.Long(t)
	forBothServers(t, func(t *testing.T, s *site, ctx context.Context) {
		// Besides the mirror under test, open a plain watch on the same object, so that the two
		// overlap. When one call makes several changes, the mirror must still receive them as one
		// group.
		s.events(ctx, "/v1/watch/shapes")
		next := s.records(ctx, "/v1/mirror/shapes/small?heartbeat=15s")
		load, _ := next()
		next()
		s.expect(200, `/values`, "POST /v1/call/shapes/move", "")
		a, _ := next()
		if b, _ := next(); a.Kind != "change" || !a.More || b.More || a.Index != b.Index {
			t.Errorf("one call: %+v, %+v", a, b)
		}

		s.expect(200, `/values`, "POST /v1/call/counter/inc", "")
		_, index := s.state("counter")
		s.expect(204, ``, fmt.Sprintf("POST /v1/sync/%s?index=%d", load.Stream, index), "")
		synced, id := next()
		if synced.Kind != "progress" || synced.Index < index || synced.Elapsed >= 14_000 {
			t.Errorf("after a sync to %d: %+v", index, synced)
		}
		s.expect(404, `/no such stream`, "POST /v1/sync/other?index=1", "")
		s.expect(400, `/log index`, "POST /v1/sync/"+load.Stream, "")
		s.expect(400, `/from 100ms to 15s`, "GET /v1/mirror/shapes?heartbeat=1ms", "")
		s.expect(404, `/no object`, "GET /v1/mirror/nope", "")
		s.expect(404, `/restored`, "GET /v1/mirror/shapes", "", "Last-Event-ID: "+id+"000")

		// Mirror a path that has no value. The mirror must still get progress reports, and must be
		// notified when the object is dropped.
		emptyMirror := s.records(ctx, "/v1/mirror/shapes/none?heartbeat=100ms", "Last-Event-ID: "+id)
		for r, _ := emptyMirror(); r.Elapsed < 150; {
			r, _ = emptyMirror()
		}
		s.expect(204, ``, "DELETE /v1/objects/shapes", "")
		for _, next := range []func() (streamRecord, string){next, emptyMirror} {
			r, _ := next()
			for r.Kind == "progress" {
				r, _ = next()
			}
			if r.Kind != "error" || r.Problem.Code != "not_found" || !strings.Contains(r.Problem.Detail, "dropped") {
				t.Errorf("after a drop: %+v", r)
			}
		}
	})
}

// A restore creates a cluster with a new id. If a mirror reconnects with a Last-Event-ID that names
// another cluster, it must get an error that mentions the restore.
func TestMirrorOfAnotherCluster(t *testing.T) {
	newSite(t, node.Config{}).expect(404, `/restored`, "GET /v1/mirror/kv", "", "Last-Event-ID: 00ff.1")
}

// While a mirror is disconnected, its object is dropped and a new object with the same name is
// created. On reconnecting, the mirror must get an error instead of the new object's state.
func TestMirrorMissesADrop(t *testing.T) {
	forBothServers(t, func(t *testing.T, s *site, ctx context.Context) {
		if err := s.member.Create(ctx, "twice", "kv"); err != nil {
			t.Fatal(err)
		}
		r, _ := s.records(ctx, "/v1/mirror/twice")()
		last := fmt.Sprintf("Last-Event-ID: .%d", r.Index)
		if r, _ := s.records(ctx, "/v1/mirror/twice", last)(); r.Kind != "load" {
			t.Errorf("reconnected to the same object: %+v", r)
		}
		if err := errors.Join(s.member.Drop(ctx, "twice"), s.member.Create(ctx, "twice", "kv")); err != nil {
			t.Fatal(err)
		}
		s.expect(404, `/was dropped`, "GET /v1/mirror/twice", "", last)
	})
}

// A subscriber resumes from a cursor, which is the number of the last event that it has seen. The
// cursor must advance with the events of all topics, so that it does not expire while the
// subscribed topic is quiet. If a cursor has expired, the error must name the oldest valid one.
func TestQuietTopic(t *testing.T) {
	effort.Long(t)
	forBothServers(t, func(t *testing.T, s *site, ctx context.Context) {
		if err := s.member.SetSetting(ctx, "events", 100); err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(s.request(ctx, "GET /v1/watch?topic=quiet", "").Body)
		// The cluster keeps only 100 events. Emit the 150 events in two steps, because emitting
		// them at once could expire the watch's initial cursor before the watch has started.
		for _, step := range [][2]string{{"100", "id: 100." + s.node.Cluster()}, {"50", "id: 150." + s.node.Cluster()}} {
			s.expect(200, `/values`, "POST /v1/call/shapes/say", `["noise",`+step[0]+`]`)
			for lines.Text() != step[1] {
				if !lines.Scan() {
					t.Fatalf("the stream ended before %q: %v", step[1], lines.Err())
				}
			}
		}
		s.expect(404, `/the oldest valid cursor is event 50.*"value":\{"index":\d+,"number":50\}`, "GET /v1/watch?topic=noise", "", "Last-Event-ID: 49")
		if r, _ := s.records(ctx, "/v1/watch?topic=noise", "Last-Event-ID: 50")(); r.Values[0] != 51.0 {
			t.Errorf("after event 50: %+v", r)
		}

		// A client reads the state, and later subscribes from the log index of that read. It must get
		// all events since then, even if the server needs several batches to replay them.
		if err := s.member.SetSetting(ctx, "events", 10_000); err != nil {
			t.Fatal(err)
		}
		_, index := s.state("shapes/small")
		for range 3 {
			s.expect(200, `/values`, "POST /v1/call/shapes/say", `["noise",700]`)
		}
		next := s.records(ctx, fmt.Sprint("/v1/watch?topic=noise&from=", index))
		for i := range 2100 {
			if r, _ := next(); r.Values[0] != float64(i%700+1) {
				t.Fatalf("event %d: %+v", i, r)
			}
		}
	})
}

// Clients open watches on a large table and then stop reading. The server must reject further such
// watches before it exceeds its memory budget, and must still serve a watch on a small value.
func TestStalledWatchers(t *testing.T) {
	effort.Long(t)
	s := newSite(t, node.Config{Memory: 64 << 20})
	for i := range 500 {
		if _, err := s.member.Call(t.Context(), "kv", "set", fmt.Sprint(i), strings.Repeat("x", 20_000)); err != nil {
			t.Fatal(err)
		}
	}
	addr, _ := url.Parse(s.url)
	served, held := 0, s.node.WatchBuffers()
	for ; ; served++ {
		conn, err := net.Dial("tcp", addr.Host)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprint(conn, "GET /v1/watch/kv/data?timeout=200ms HTTP/1.1\r\nHost: x\r\n\r\n")
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || served > 50 || held.Load() > held.Limit() {
			t.Fatalf("%d watchers hold %d bytes of %d: %v", served, held.Load(), held.Limit(), err)
		}
		if res.StatusCode == http.StatusServiceUnavailable && served > 1 {
			break
		}
	}
	if r, _ := s.records(t.Context(), "/v1/watch/kv/count")(); string(r.Value) != "500" {
		t.Errorf("a small value: %+v", r)
	}
}

// The pacer limits the total rate of messages on all streams by making the streams pause. On an
// idle node there must be no pause. On a busy node, the pause must not exceed the constant
// gatherMax.
func TestPacer(t *testing.T) {
	var p pacer
	if pause := p.pause(); pause > 0 {
		t.Errorf("an idle node pauses for %v", pause)
	}
	for p.pause() < gatherMax {
	}
	if pause := p.pause(); pause > gatherMax {
		t.Errorf("a busy node pauses for %v", pause)
	}
}

// The test uses up the node's connections by opening watches. Further requests must get status 503,
// and the node must log a warning. Health checks, monitoring and an administrator's client must
// still be served.
func TestConnectionLimit(t *testing.T) {
	var warned atomic.Bool
	log := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		warned.CompareAndSwap(false, strings.Contains(a.Value.String(), "too many connections"))
		return a
	}}))
	s := newSite(t, node.Config{Memory: 32 << 20, Logger: log})
	// A node with this little memory accepts 64 connections, and reserves an eighth of them for
	// administrators.
	const limit = 64 - 64/8
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for i := range limit {
		s.events(ctx, fmt.Sprint("/v1/watch/kv/data/k", i))
	}
	s.expect(503, `/too many connections`, "GET /v1/watch/kv", "")
	s.expect(503, `/"happened":false`, "POST /v1/call/counter/inc", "")
	for _, path := range []string{"/livez", "/readyz", "/metrics", "/v1/status"} {
		s.expect(200, `/.`, "GET "+path, "")
	}
	s.expect(200, `/syncsh_memory_shed_total\{holder="connections"\} [1-9]`, "GET /metrics", "")
	admin, err := client.Dial(ctx, client.Config{Addrs: []string{s.node.Addr()}})
	if err != nil || !warned.Load() {
		t.Fatalf("an administrator: %v; warned: %v", err, warned.Load())
	}
	admin.Close()
	cancel()
	for by := time.Now().Add(patience); ; {
		if status, text := s.ask("POST /v1/call/counter/inc", ""); status == 200 {
			break
		} else if time.Now().After(by) {
			t.Fatalf("after the watches have ended: %s", text)
		}
	}
}

// Event numbers start over in a new cluster. A subscriber that resumes from the old cluster's event
// number gets an error, even if the new cluster has reached that number.
func TestEventsOfAnotherCluster(t *testing.T) {
	effort.Long(t)
	forBothServers(t, func(t *testing.T, s *site, ctx context.Context) {
		s.expect(200, `/values`, "POST /v1/call/shapes/say", `["news",5]`)
		_, id := s.records(ctx, "/v1/watch?topic=news&from=0")()
		if !strings.HasSuffix(id, "."+s.node.Cluster()) {
			t.Errorf("the id %q does not name the cluster", id)
		}
		for _, last := range []string{"3", "3." + s.node.Cluster()} {
			if r, _ := s.records(ctx, "/v1/watch?topic=news", "Last-Event-ID: "+last)(); r.Values[0] != 4.0 {
				t.Errorf("after %s: %+v", last, r)
			}
		}
		for _, last := range []string{"3.00ff", "9.00ff"} {
			s.expect(404, `/restored or replaced`, "GET /v1/watch?topic=news", "", "Last-Event-ID: "+last)
		}
	})
}

// A standalone HTTP server relays requests to the cluster through a client. If the cluster is
// replaced by a restored one, that server must report the restore to its watchers, just as a node's
// built-in server does.
func TestRelayAfterRestore(t *testing.T) {
	s, restored := newSite(t, node.Config{}), newSite(t, node.Config{})
	var target atomic.Pointer[node.Node]
	target.Store(s.node)
	c, err := client.Dial(t.Context(), client.Config{Addrs: []string{"n1"}, Dial: func(ctx context.Context, _ string) (net.Conn, error) {
		return target.Load().Dial(ctx)
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	server := httptest.NewServer(OfClient(c, nil).http.Handler)
	defer server.Close()
	s.url = server.URL
	target.Store(restored.node)
	for _, path := range []string{"/v1/mirror/kv?", "/v1/watch?topic=news&"} {
		s.expect(404, `/"not_found".*restored or replaced`, "GET "+path+"timeout=10ms", "")
	}
}

// An object is unavailable during a stepwise migration, which converts its state over several log
// entries. A mirror that reconnects during that time may continue with the value that it has, but
// only if it was up to date when the migration began. Otherwise it gets status 503.
func TestMirrorReconnectsInMigration(t *testing.T) {
	effort.Long(t)
	forBothServers(t, func(t *testing.T, s *site, ctx context.Context) {
		deploy := func(name, source string) uint64 {
			_, index, err := s.member.Deploy(ctx, []client.Script{{Name: name, Source: source}})
			if err != nil {
				t.Fatal(err)
			}
			return index
		}
		last := func(index uint64) string { return fmt.Sprintf("Last-Event-ID: %s.%d", s.node.Cluster(), index) }
		deploy("plan.lua", `return {version = 1}`)
		deploy("rates.lua", `local plan = require "plan"
local R = object("rates", {version = plan.version, stepwise = true})
function R:init() self.eur = 7 end
function R:migrate(_, cursor) self.eur = plan.eur; assert(plan.eur or not cursor); return not plan.eur end`)
		began := deploy("plan.lua", `return {version = 2}`)
		s.expect(503, `/migration`, "GET /v1/mirror/rates/eur?timeout=1s", "", last(began-1))

		deploy("other.lua", `object "other"`)
		next := s.records(ctx, "/v1/mirror/rates/eur?heartbeat=15s", last(began))
		r, _ := next()
		if r.Kind != "progress" {
			t.Fatalf("reconnected: %+v", r)
		}
		s.expect(204, ``, fmt.Sprintf("POST /v1/sync/%s?index=%d", r.Stream, began), "")
		deploy("plan.lua", `return {version = 2, eur = 700}`)
		for r.Kind == "progress" {
			r, _ = next()
		}
		if r.Kind != "change" || string(r.Value) != "700" {
			t.Errorf("after the migration: %+v", r)
		}
	})
}

// A proxy that compresses text, as Next.js does, leaves every kind of stream alone.
func TestStreamsForbidCompression(t *testing.T) {
	effort.Long(t)
	forBothServers(t, func(t *testing.T, s *site, ctx context.Context) {
		for _, path := range []string{"stream", "watch/kv", "watch?topic=*", "mirror/kv", "live/counter/get"} {
			response := s.request(ctx, "GET /v1/"+path, "")
			response.Body.Close()
			if got, want := response.Header.Get("Cache-Control"), "no-store, no-transform"; got != want {
				t.Errorf("%s: got Cache-Control %q, want %q", path, got, want)
			}
		}
	})
}
