package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
)

// The proxy has no users to log in as.
func TestProxyIgnoresUserName(t *testing.T) {
	s := newSite(t, node.Config{})
	proxy := s.serverOfClient()
	defer proxy.Close()
	proxy.Secret, proxy.User = "secret", "bob"
	for _, c := range []struct{ path, user, want string }{
		{"/v1/state/counter", "ann", `the user name "ann" is ignored`},
		{"/v1/state/counter", "bob", ""},
		{"/v1/state/counter", "", ""},
	} {
		r, w := httptest.NewRequest("GET", "http://localhost"+c.path, nil), httptest.NewRecorder()
		r.SetBasicAuth(c.user, "secret")
		proxy.http.Handler.ServeHTTP(w, r)
		if got := w.Header().Get(warningHeader); w.Code != 200 || !strings.Contains(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%s as %q: got %d and the warning %q, want %q", c.path, c.user, w.Code, got, c.want)
		}
	}
}

func TestIgnoredInputIsReported(t *testing.T) {
	s := newSite(t, node.Config{})
	for _, c := range []struct {
		status              int
		want, request, body string
	}{
		{400, `/takes no request body`, "DELETE /v1/objects/lock", `{"dry_run":true}`},
		{400, `/takes no request body`, "DELETE /v1/users/ann", `{"dry_run":true}`},
		{400, `/use POST`, "GET /v1/call/counter/get", `["a"]`},
		{400, `/takes no request body`, "GET /v1/state/counter", `["value"]`},
		{400, `/takes no request body`, "GET /v1/live/counter/nothing", `["a"]`},
		{400, `/only a Lua comment`, "POST /v1/exec", `{"source":"return counter:inc() --dry-run"}`},
		{400, `/can't hold null`, "POST /v1/exec?values=exact", `{"source":"return ...","args":[[1,null,2]]}`},
		{200, `/^{"values":\[0\],"index":\d+}`, "GET /v1/call/counter/get", `{}`},

		{200, `/"warnings":\["vault.lua:2:4: @private`, "PUT /v1/scripts/vault.lua", "local V = object('vault', {strict = false})\n---@private\nfunction V.replicated:wipe() end"},
		{200, `/"warnings":\["call:countr allows nothing`, "PUT /v1/users/bob", `{"rights":["call:countr"]}`},
	} {
		s.expect(c.status, c.want, c.request, c.body)
	}
	s.expect(400, `/If-Match is not supported`, "POST /v1/call/counter/inc", `[1]`, `If-Match: "5"`)
	s.expect(400, `/If-Match is not supported`, "POST /v1/calls", `["counter","inc",1]`, `If-Match: "5"`)
	s.expect(400, `/If-Match is not supported`, "POST /v1/exec", `{"source":"return 1"}`, `If-Match: "5"`)
	s.expect(400, `/Idempotency-Key is empty`, "POST /v1/call/counter/inc", `[1]`, "Idempotency-Key: ")
	s.expect(200, `/^{"values":\[0\]`, "GET /v1/call/counter/get", "", `If-None-Match: "5"`)
	s.expect(200, `/"warnings":.*"Idempotency-Key has no effect`, "PUT /v1/users/bob", `{"rights":["read"]}`, "Idempotency-Key: "+s.session()+".1")
}

// A node without a leader may not know the cluster's members.
func TestDoubtfulMembersAreReported(t *testing.T) {
	n := cluster.Launch(t, node.Config{Name: "n1", Addr: "127.0.0.1:0", Expect: 3})
	go OfNode(n, nil).Serve(n.Web()) // Serve returns when the node stops
	defer http.DefaultClient.CloseIdleConnections()
	response, err := http.Get("http://" + n.Addr() + "/v1/members")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if got := response.Header.Get(warningHeader); !strings.Contains(got, "has no cluster yet") {
		t.Errorf("got %s with the warning %q", response.Status, got)
	}
}
