package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// Many requests wait for a slow method, as single calls or as short batches. A request of the same
// kind for another method does not wait for them.
func TestRequestOvertakesASlowMethod(t *testing.T) {
	effort.Long(t)
	for name, c := range map[string]struct{ slowPath, slowBody, cheapPath, cheapBody string }{
		"calls":   {"/v1/call/slow/inc", "[]", "/v1/call/counter/inc", "[0]"},
		"batches": {"/v1/calls", `["slow","inc"]`, "/v1/calls", `["counter","inc",0]`},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, node.Config{})
			if _, _, err := s.member.Deploy(t.Context(), []client.Script{{Name: "slow.lua", Source: `local S = object "slow"
function S.replicated:inc() for i = 1, 500000 do end counter:inc() end`}}); err != nil {
				t.Fatal(err)
			}
			server := s.serverOfClient()
			const requests = 600
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			post := func(path, body string) *httptest.ResponseRecorder {
				r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://localhost"+path+"?timeout=5m", strings.NewReader(body))
				w := httptest.NewRecorder()
				server.http.Handler.ServeHTTP(w, r)
				return w
			}
			count := func() int64 {
				v, err := s.member.Reading(client.Stale).Query(ctx, "counter", "get")
				if err != nil {
					t.Fatal(err)
				}
				return v[0].(int64)
			}
			post(c.slowPath, c.slowBody)
			post(c.cheapPath, c.cheapBody)
			for range requests {
				go post(c.slowPath, c.slowBody)
			}
			for by := time.Now().Add(patience); count()+server.calls.Load() < requests && time.Now().Before(by); {
				time.Sleep(time.Millisecond)
			}
			before := count()
			if w := post(c.cheapPath, c.cheapBody); !strings.Contains(w.Body.String(), `"values"`) {
				t.Fatal(w.Body)
			}
			if n := count() - before; n > (requests-before)/2 {
				t.Errorf("%d of %d waiting calls ran first", n, requests-before)
			}
		})
	}
}

// One method's requests have reached the server's limit. Those for other methods are still admitted.
func TestFullServerAdmitsOtherLanes(t *testing.T) {
	s := new(Server)
	admitted := func(lane string, n int) bool {
		_, err := s.admit(lane, n)
		return err == nil
	}
	for range callsMax {
		if !admitted("slow", 1) {
			t.Fatalf("rejected with %d calls in flight", s.calls.Load())
		}
	}
	if admitted("slow", 1) || admitted(batchLane, bulkLines) {
		t.Error("the limit was exceeded")
	}
	// Two names may have the same hash, but hardly all of these.
	if !admitted("a", 1) && !admitted("b", 1) && !admitted("c", 1) && !admitted("d", 1) {
		t.Error("other lanes are locked out")
	}
}
