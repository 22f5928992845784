package web

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
)

// The Python and TypeScript clients send a lone call as a batch of one. That needs no timer, context or goroutine
// of its own, each of which would show as several allocations.
func TestBatchOfOneCostsLikeASingleCall(t *testing.T) {
	s := newSite(t, node.Config{})
	server := s.serverOfClient()
	defer server.Close()
	routes := server.routes()
	session, serial := s.session(), 0
	allocations := func(target, body string) float64 {
		request := func() {
			serial++
			r := httptest.NewRequestWithContext(t.Context(), "POST", target, strings.NewReader(body))
			r.Header.Set("Prefer", "values=exact, heartbeat=1, order=any, query-timeout=3000")
			r.Header.Set("Idempotency-Key", fmt.Sprintf("%s.%d", session, serial))
			w := httptest.NewRecorder()
			routes.ServeHTTP(w, r)
			if !strings.HasPrefix(w.Body.String(), `{"values":[`) {
				t.Fatalf("%s: got %s, want a result", target, w.Body)
			}
		}
		least := math.Inf(1) // the node's periodic work allocates too
		for range 50 {
			least = min(least, testing.AllocsPerRun(1, request))
		}
		return least
	}
	for _, c := range []struct{ method, options string }{{"set", "timeout=10m"}, {"get", "timeout=10m&read=linearizable"}} {
		args := map[string]string{"set": `"a",1`, "get": `"a"`}[c.method]
		single := allocations("/v1/call/kv/"+c.method+"?"+c.options, "["+args+"]")
		batch := allocations("/v1/calls?"+c.options, `["kv","`+c.method+`",`+args+"]")
		t.Logf("%s: %v allocations in a batch of one, and %v in a single call", c.method, batch, single)
		if batch > single+1 { // the race detector adds some at random
			t.Errorf("%s: a batch of one allocates more than a single call", c.method)
		}
	}
}

// A batch of one call takes another path than a longer batch, but has the same responses.
func TestBatchOfOneRespondsLikeAnyBatch(t *testing.T) {
	s := newSite(t, node.Config{})
	s.redefine(`function X.query:who() return caller() end
		function X.query:fails() error({reason = "no"}) end
		function X.query:empty() return {} end
		function X:outside() end`)
	for _, text := range []string{
		`["x","who"]`, `[{"as":"ann"},"x","who"]`, `[{"as":""},"x","who"]`, `["x","fails"]`, `["x","empty"]`,
		`["x","outside"]`, `["x","missing"]`, `["missing","who"]`, `["x"]`, `[]`, `["x","who"`, `["x","who",[null]]`,
		`["x","who",{"a":1,"a":2}]`,
	} {
		const exact = "Prefer: values=exact"
		status, alone := s.ask("POST /v1/calls", text, exact)
		_, both := s.ask("POST /v1/calls", text+"\n"+text, exact)
		first, _, _ := strings.Cut(both, "\n")
		withoutIndex := func(line string) string {
			line, _, _ = strings.Cut(line, `,"index"`)
			return line
		}
		if status != http.StatusOK || withoutIndex(alone) != withoutIndex(first) {
			t.Errorf("%s: got %d %s, want 200 %s", text, status, alone, first)
		}
	}
}

// A server that has no room for a batch of one refuses the whole request, so that a proxy can try another.
func TestFullServerRefusesABatchOfOne(t *testing.T) {
	s := newSite(t, node.Config{})
	s.web.calls.Add(2 * callsMax)
	s.expect(503, `/too many calls in flight`, "POST /v1/calls", `["counter","inc"]`)
	s.web.calls.Add(-2 * callsMax)
	s.expect(200, `/^{"values":\[1\]`, "POST /v1/calls", `["counter","inc"]`)
}
