package web

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/effort"
)

func TestClosedRequestStopsItsQuery(t *testing.T) {
	effort.Long(t)
	s := newSite(t, node.Config{})
	s.redefine("function X.query:m() local n = 0 while true do n = n % 3 + 1 end end")
	// Raise the budget so that the query would run for minutes unless it is cancelled.
	if err := s.member.SetSetting(t.Context(), "query_instructions", 2e9); err != nil {
		t.Fatal(err)
	}
	server := s.serverOfClient()
	defer server.Close()
	for path, body := range map[string]string{"/v1/call/x/m": ``, "/v1/calls": `["x","m"]`} {
		ctx, leave := context.WithCancel(t.Context())
		go server.routes().ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "POST", path+"?timeout=1h", strings.NewReader(body)))
		for server.calls.Load() == 0 {
			time.Sleep(time.Millisecond)
		}
		time.Sleep(100 * time.Millisecond)
		leave()
		for by := time.Now().Add(15 * time.Second); server.calls.Load() != 0; time.Sleep(10 * time.Millisecond) {
			if time.Now().After(by) {
				t.Fatalf("%s: the query still runs", path)
			}
		}
	}
}
