package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/effort"
)

const shelf = `local S = object "shelf"
function S:init() self.rows, self.n = {}, 0 end
function S.replicated:set(n) self.n = n end
function S.replicated:add(row)
  local _, user = caller()
  self.rows[user] = self.rows[user] or {}
  table.insert(self.rows[user], row)
end
---@return string[]
function S.query:mine() return self.rows[select(2, caller()) or ""] or {} end
function S.query:checked() if self.n < 0 then error({[7] = self.n}) end return self.n end
---@param id string
function S.query:kind(id) return type(id), self.n end
function S.query:minus(a, b) return a - b + self.n end
`

func (s *site) deploySource(name, source string) uint64 {
	s.t.Helper()
	_, index, err := s.member.Deploy(s.t.Context(), []client.Script{{Name: name, Source: source}})
	if err != nil {
		s.t.Fatal(err)
	}
	return index
}

// expectResult waits for the next result of the live query with the given item number on the shared
// stream. It checks that the result's values, encoded as JSON, equal want.
func (sh *sharedStreamClient) expectResult(itemNumber int, want string) streamRecord {
	sh.t.Helper()
	r := sh.expectNext(itemNumber, "result")
	if got, _ := json.Marshal(r.Values); string(got) != want {
		sh.t.Errorf("item %d: got the result %s, want %s", itemNumber, got, want)
	}
	return r
}

// A live query is a query that the server reruns when its result may have changed. Its stream of
// server-sent events must deliver each new result, the errors that the query raises, and progress
// reports. If the object is dropped, the stream must report that as an error.
func TestLiveQuery(t *testing.T) {
	forBothServers(t, func(t *testing.T, s *site, ctx context.Context) {
		s.deploySource("shelf.lua", shelf)
		nextRecord := s.records(ctx, "/v1/live/shelf/checked?heartbeat=15s&values=exact")
		expect := func(kind string) (streamRecord, string) {
			t.Helper()
			r, id := nextRecord()
			if r.Kind != kind || r.Elapsed >= 14_000 {
				t.Fatalf("got %+v, want %s", r, kind)
			}
			return r, id
		}
		expect("result")
		first, _ := expect("progress")

		s.expect(200, `/values`, "POST /v1/call/shelf/set", "[0]") // this write does not change the query's result
		_, index := s.state("shelf/n")
		s.expect(204, ``, fmt.Sprintf("POST /v1/sync/%s?index=%d", first.Stream, index), "")
		synced, id := expect("progress")
		if synced.Index < index {
			t.Errorf("after a sync to %d: %+v", index, synced)
		}
		if r, _ := s.records(ctx, "/v1/live/shelf/checked", "Last-Event-ID: "+id)(); r.Kind != "result" || r.Index < index {
			t.Errorf("after a reconnection at %d: %+v", index, r)
		}
		s.expect(404, `/restored`, "GET /v1/live/shelf/checked", "", "Last-Event-ID: "+id+"000")

		s.expect(200, `/values`, "POST /v1/call/shelf/set", "[-1]")
		if r, _ := expect("failed"); r.Problem.Code != "script" || string(r.Problem.Value) != `{"$map":[[7,-1]]}` {
			t.Errorf("an error: %+v", r)
		}
		s.expect(200, `/values`, "POST /v1/call/shelf/set", "[5]")
		if r, _ := expect("result"); r.Values[0] != 5.0 {
			t.Errorf("after the error: %+v", r)
		}
		s.expect(204, ``, "DELETE /v1/objects/shelf", "")
		r, _ := nextRecord()
		// An update of the kind "failed" reports that one run of the query failed. Skip those,
		// because the query may be rerun on the missing object before the server reports that the
		// object was dropped.
		for r.Kind == "failed" {
			r, _ = nextRecord()
		}
		if r.Kind != "error" || r.Problem.Code != "not_found" {
			t.Errorf("after a drop: %+v", r)
		}
		s.expect(404, `/not_found`, "GET /v1/live/shelf/checked", "", "Last-Event-ID: "+id)
	})
}

func TestLiveQueryErrors(t *testing.T) {
	effort.Long(t)
	forBothServers(t, func(t *testing.T, s *site, _ context.Context) {
		s.expect(404, `/no object`, "GET /v1/live/nope/get", "")
		s.expect(404, `/did you mean 'get'`, "GET /v1/live/kv/gte", "")
		s.expect(400, `/only a query can be live`, "GET /v1/live/counter/inc", "")
		s.expect(400, `/unknown named argument`, "POST /v1/live/kv/get", `{"kye":1}`)
		s.expect(400, `/invalid JSON`, "POST /v1/live/kv/get", `[1`)
		s.expect(400, `/not both`, "POST /v1/live/kv/get/a", `[1]`)
		s.expect(400, `/does not apply`, "GET /v1/live/kv/get/a?read=stale", "")
		s.expect(400, `/exceeds the limit`, "POST /v1/live/kv/get", `["`+strings.Repeat("x", 5000)+`"]`)
		s.expect(413, `/exceeds the limit`, "POST /v1/live/kv/get", `["`+strings.Repeat("x", liveBodyBytesMax)+`"]`)
	})
}

// A live query's arguments and results are converted according to its method's annotations and
// parameter names. When a deploy changes those, a running live query uses the new ones.
func TestLiveQueryAcrossDeploys(t *testing.T) {
	effort.Long(t)
	forBothServers(t, func(t *testing.T, s *site, ctx context.Context) {
		redeploy := func(replacements ...string) {
			s.deploySource("shelf.lua", strings.NewReplacer(replacements...).Replace(shelf))
		}
		redeploy()
		sh := s.openSharedStream(ctx)
		s.expect(204, ``, sh.addItemRequest(1, "/v1/live/shelf/mine"), "")
		s.expect(204, ``, sh.addItemRequest(2, "/v1/live/shelf/kind/12"), "")
		s.expect(204, ``, sh.addItemRequest(3, "/v1/live/shelf/minus?heartbeat=100ms"), `{"a":5,"b":3}`)
		sh.expectResult(1, `[[]]`)
		sh.expectResult(2, `["string",0]`)
		sh.expectResult(3, `[2]`)

		// Among other changes, this deploy turns minus(a, b) = a - b into minus(b, a) = b - a, so
		// the live query with a=5 and b=3 must now yield -2. If the server kept passing the
		// arguments in the old order, the result would stay 2. No changed result would reveal the
		// deploy, so the server has to check for deploys whenever it reports progress.
		redeploy("(a, b) return a - b", "(b, a) return b - a", "id string", "id number", "string[]", "table", `or ""] or {}`, `or ""] or {}, 1`)
		sh.expectResult(1, `[{},1]`)
		sh.expectResult(2, `["number",0]`)
		sh.expectResult(3, `[-2]`)

		// Remove a parameter that one live query uses, and the method that another calls. Both
		// queries must keep failing, even after a reconnection, until a later deploy restores the
		// script.
		redeploy("(a, b) return a - b", "(a, c) return a - c", "query:mine", "query:yours")
		if r := sh.expectNext(3, "failed"); !strings.Contains(r.Problem.Detail, "unknown named argument") {
			t.Errorf("without the parameter: %+v", r)
		}
		sh.expectNext(1, "failed")
		s.expect(204, ``, sh.addItemRequest(4, "/v1/live/shelf/minus?heartbeat=100ms"), `{"a":5,"b":3}`, "Last-Event-ID: "+sh.lastEventIDs["3"])
		s.expect(204, ``, sh.addItemRequest(5, "/v1/live/shelf/mine"), "", "Last-Event-ID: "+sh.lastEventIDs["1"])
		sh.expectNext(4, "failed")
		sh.expectNext(5, "failed")
		redeploy()
		for n, want := range map[int]string{1: `[[]]`, 3: `[2]`, 4: `[2]`, 5: `[[]]`} {
			sh.expectResult(n, want)
		}
	})
}

// Several live queries share one HTTP stream. Each query must run as the user named in the
// Syncsh-As header of the request that added it to the stream. A query must end when the client
// deletes it or closes the whole stream.
func TestLiveItemsActForTheirUsers(t *testing.T) {
	effort.Long(t)
	forBothServers(t, func(t *testing.T, s *site, ctx context.Context) {
		s.deploySource("shelf.lua", shelf)
		sh := s.openSharedStream(ctx)
		var tokens []string
		for i, name := range []string{"ann", "bob"} {
			s.expect(204, ``, sh.addItemRequest(i+1, "/v1/live/shelf/mine?heartbeat=15s"), "", "Syncsh-As: "+name)
			sh.expectResult(i+1, `[[]]`)
			tokens = append(tokens, sh.expectNext(i+1, "progress").Stream)
		}
		s.expect(200, `/values`, "POST /v1/call/shelf/add", `["a"]`, "Syncsh-As: ann")
		s.expect(200, `/values`, "POST /v1/call/shelf/add", `["b"]`, "Syncsh-As: bob")
		sh.expectResult(1, `[["a"]]`)
		index := sh.expectResult(2, `[["b"]]`).Index
		s.expect(204, ``, fmt.Sprintf("POST /v1/sync/%s?index=%d", sh.id, index), "")
		if r := sh.expectNext(1, "progress"); r.Index < index || r.Elapsed >= 14_000 {
			t.Errorf("after a sync to %d: %+v", index, r)
		}

		s.expect(204, ``, "DELETE /v1/stream/"+sh.id+"/1", "")
		sh.expectNext(1, "end")
		sh.body.Close()
		for _, token := range tokens {
			for status := 0; status != http.StatusNotFound; {
				status, _ = s.ask("POST /v1/sync/"+token+"?index=1", "")
				if ctx.Err() != nil {
					t.Fatal("a live query outlived its stream")
				}
			}
		}
	})
}

// An object is unavailable during a stepwise migration, which converts its state over several log
// entries. A new live query fails during that time. A live query that reconnects must be accepted,
// be told that it is delayed, and get its result when the migration has finished.
func TestLiveQueryReconnectsInMigration(t *testing.T) {
	s := newSite(t, node.Config{})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	s.deploySource("plan.lua", `return {version = 1}`)
	s.deploySource("rates.lua", `local plan = require "plan"
local R = object("rates", {version = plan.version, stepwise = true})
function R:init() self.eur = 7 end
function R.query:get(currency) return self[currency] end
function R:migrate(_, cursor) self.eur = plan.eur; assert(plan.eur or not cursor); return not plan.eur end`)
	began := s.deploySource("plan.lua", `return {version = 2}`)
	sh := s.openSharedStream(ctx)
	s.expect(503, `/migration`, sh.addItemRequest(1, "/v1/live/rates/get/eur?timeout=200ms"), "", "Accept: text/event-stream")
	s.expect(204, ``, sh.addItemRequest(2, "/v1/live/rates/get"), `{"currency":"eur"}`, fmt.Sprintf("Last-Event-ID: %s.%d", s.node.Cluster(), began-1))
	sh.expectNext(2, "delayed")
	s.deploySource("plan.lua", `return {version = 2, eur = 700}`)
	sh.expectResult(2, `[700]`)
}

// The server keeps a live query's request in memory for as long as the query runs. That memory must
// count against the node's budget for watches: further live queries are rejected once the budget is
// used up, and the memory is released when the queries end.
func TestLiveItemsAreBudgeted(t *testing.T) {
	s := newSite(t, node.Config{Memory: 32 << 20})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	sh, held := s.openSharedStream(ctx), s.node.WatchBuffers()
	padded := `["k"` + strings.Repeat(" ", 30_000) + `]`
	n := 1
	for ; ; n++ {
		status, text := s.ask(sh.addItemRequest(n, "/v1/live/kv/get"), padded)
		if status == http.StatusServiceUnavailable && n > 1 {
			break
		}
		if status != http.StatusNoContent || int64(n*len(padded)) > held.Limit() {
			t.Fatalf("item %d with a limit of %d bytes: %d %s", n, held.Limit(), status, text)
		}
	}
	s.expect(503, `/memory`, "POST /v1/live/kv/get", padded)
	s.expect(200, `/values`, "POST /v1/call/counter/inc", "")
	s.expect(204, ``, "DELETE /v1/stream/"+sh.id+"/1", "")
	for sh.next(1).Kind != "end" {
	}
	sh.body.Close()
	for held.Load() != 0 {
		s.ask("GET /livez", "")
		if ctx.Err() != nil {
			t.Fatalf("%d bytes remain after the stream has ended", held.Load())
		}
	}
}

// A user who may call an object's methods but not read it can watch a topic only with the header
// "Prefer: signals". The events then arrive without their values.
func TestSignals(t *testing.T) {
	admin := boardSite(t)
	anna := admin.newUserSite("anna", "call:lock.*")
	anna.expect(403, `/denied`, "GET /v1/watch?topic=acquired", "")
	anna.expect(403, `/denied`, "GET /v1/watch?topic=*", "", "Prefer: signals")
	anna.expect(200, `/values`, "POST /v1/call/lock/try_acquire", `["door","anna",60]`)
	if r, _ := anna.records(t.Context(), "/v1/watch?topic=acquired&from=0", "Prefer: heartbeat=1, signals")(); r.Kind != "event" || len(r.Values) > 0 {
		t.Errorf("a signal: %+v", r)
	}
}

// BenchmarkLiveItems opens many live queries on one shared stream, each with a result of five rows,
// and reports the memory used per query.
func BenchmarkLiveItems(b *testing.B) {
	const users = 2000
	used := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc + m.StackInuse)
	}
	for b.Loop() {
		s := newSite(b, node.Config{})
		s.deploySource("shelf.lua", shelf)
		for n := 1; n <= users; n++ {
			s.expect(200, `/values`, "POST /v1/calls", strings.Repeat(`["shelf","add","a row of some forty bytes, give or take"]`+"\n", 5), fmt.Sprint("Syncsh-As: user", n))
		}
		sh := s.openSharedStream(b.Context())
		go func() {
			for sh.lines.Scan() {
			}
		}()
		before := used()
		for n := 1; n <= users; n++ {
			s.expect(204, ``, sh.addItemRequest(n, "/v1/live/shelf/mine"), "", fmt.Sprint("Syncsh-As: user", n))
		}
		b.ReportMetric((used()-before)/users, "B/subscription")
		sh.body.Close()
	}
}
