package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/node"
)

const ann, bob = "Visitor: ann", "Visitor: bob"

// newGatewaySite returns a site whose gateway believes the header Visitor.
func newGatewaySite(t *testing.T) (*site, *Gateway) {
	t.Parallel()
	s := newSite(t, node.Config{})
	g := NewGateway(s.member)
	g.swept = time.Now().Add(time.Hour) // a slow test stays within one period
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.Serve(w, r, r.Header.Get("Visitor"), time.Now().Add(time.Hour))
	}))
	t.Cleanup(server.Close)
	t.Cleanup(g.EndStreams)
	s.url = server.URL
	return s, g
}

func (g *Gateway) shareOf(name string) *share {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.shares[name]
}

func (g *Gateway) sweepNow() (visitors int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sweep()
	return len(g.shares)
}

// awaitNoVisitors checks that everything which visitors have taken is released.
func awaitNoVisitors(t *testing.T, g *Gateway) {
	t.Helper()
	eventually(t, "the visitors are forgotten", func() bool { return g.sweepNow() == 0 && g.server.subscriptions.Load() == 0 })
}

func TestVisitorsShareOfStreams(t *testing.T) {
	s, g := newGatewaySite(t)
	sh := s.openSharedStream(t.Context(), ann)
	const live = "/v1/live/counter/get"
	most := int(shareLimits[openItems].most)
	for i := range most {
		s.expect(204, "", sh.addItemRequest(i+1, live+"?heartbeat=15s"), "", ann)
	}
	second := s.openSharedStream(t.Context(), ann)
	s.expect(503, "/limit of 500 subscriptions", second.addItemRequest(1, live), "", ann)
	s.expect(200, "/values", "POST /v1/call/counter/inc", "", ann)
	sh.body.Close()
	eventually(t, "her items are released", func() bool { return !g.shareOf("ann").isFull(openItems) })
	s.expect(204, "", second.addItemRequest(2, live), "", ann)

	for !g.shareOf("ann").isFull(openRequests) {
		s.request(t.Context(), "GET /v1/stream", "", ann)
	}
	s.expect(503, "/limit of 256 open requests", "GET /v1/stream", "", ann)
	his := s.openSharedStream(t.Context(), bob)
	s.expect(204, "", his.addItemRequest(1, live), "", bob)
	g.EndStreams()
	awaitNoVisitors(t, g)
}

func TestVisitorsShareOfSessions(t *testing.T) {
	s, g := newGatewaySite(t)
	var ids []string
	for range shareLimits[recentSessions].most {
		ids = append(ids, s.session(ann))
	}
	const inc, full = "POST /v1/call/counter/inc", "/limit of 100 sessions per minute"
	s.expect(503, full, "POST /v1/session", "", ann)
	s.expect(200, "/values", inc, "", ann, "Idempotency-Key: "+ids[0]+".1")
	s.session(bob)

	// In the next period, she can't both keep the old sessions alive and open more.
	awaitNoVisitors(t, g)
	latest := s.session(ann)
	for _, id := range ids[1:] {
		s.expect(200, "/values", inc, "", ann, "Idempotency-Key: "+id+".1")
	}
	s.expect(503, full, inc, "", ann, "Idempotency-Key: "+ids[0]+".2")
	s.expect(200, "/values", inc, "", ann, "Idempotency-Key: "+latest+".1")
}

func TestVisitorsShareOfCalls(t *testing.T) {
	s, g := newGatewaySite(t)
	// A batch is not refused for its length, and keeps its order.
	_, text := s.ask("POST /v1/calls", strings.Repeat(`["counter","inc"]`+"\n", linesMax), ann, "Idempotency-Key: "+s.session(ann)+".1")
	lines := strings.Split(text, "\n")
	if len(lines) != linesMax {
		t.Fatalf("got %d lines, want %d: %.200s", len(lines), linesMax, text)
	}
	for i, line := range lines {
		if want := fmt.Sprintf(`{"values":[%d]`, i+1); !strings.HasPrefix(line, want) {
			t.Fatalf("got %s, want %s", line, want)
		}
	}
	s.expect(413, "/too many JSON values", "POST /v1/call/kv/set", `["k",[`+strings.Repeat("1,", 16<<20/valueBytes)+"1]]", ann)

	// Her calls are slow, and occupy all but one place.
	g.shareOf("ann").add(openCalls, shareLimits[openCalls].most-1)
	const two = `["counter","get"]` + "\n" + `["counter","get"]`
	s.expect(503, "/limit of 256 calls in flight", "POST /v1/calls", two, ann)
	s.expect(200, "/values", "POST /v1/calls", two, bob)
	s.expect(200, "/values", "POST /v1/call/counter/inc", "", ann)
	g.shareOf("ann").add(openCalls, 1)
	s.expect(503, "/limit of 256 calls in flight", "POST /v1/call/counter/inc", "", ann)
	g.shareOf("ann").add(openCalls, -shareLimits[openCalls].most)
	awaitNoVisitors(t, g)
}
