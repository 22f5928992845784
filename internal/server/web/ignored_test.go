package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
)

func TestMisspeltHeadersAreReported(t *testing.T) {
	s := newSite(t, node.Config{})
	for header, meant := range map[string]string{
		"X-Syncsh-As": "Syncsh-As", "Syncsh-User": "Syncsh-As", "Syncsh_As": "Syncsh-As", "Synsch-As": "Syncsh-As",
		"Idempotency_Key": "Idempotency-Key", "X-Idempotency-Key": "Idempotency-Key", "Idempotence-Key": "Idempotency-Key",
		"Idempotancy-Key": "Idempotency-Key", "Last_Event_ID": "Last-Event-ID", "X-Prefer": "Prefer",
		"Syncsh-Timeout": "query parameters",
	} {
		s.expect(200, `/"warnings":\["the header (?i:`+header+`) is ignored[^"]*`+meant, "POST /v1/call/counter/inc", `[1]`, header+": 1")
	}
	s.expect(200, `/separate preferences with commas`, "POST /v1/call/counter/inc", `[1]`, "Prefer: order=any; values=exact")
	s.expect(200, `/only the last counts`, "POST /v1/call/counter/inc", `[1]`, "Prefer: values=exact, values=plain")
	// Other programs' headers are left alone, as is one that a proxy has translated.
	s.expect(200, `/"index":\d+}`, "POST /v1/call/counter/inc", `[1]`, "X-Syncsh-As: ann", "Syncsh-As: ann",
		"X-Request-Id: 1", "X: 1", "X-: 1", "Pragma: no-cache", "Priority: u=1", "Referer: a", "Last-Modified: 1", "Sec-Ch-Ua: a")
}

// A probe takes no options, and the proxy has no users to log in as.
func TestIgnoredByProbesAndProxy(t *testing.T) {
	s := newSite(t, node.Config{})
	proxy := OfClient(s.member, nil)
	defer proxy.Close()
	proxy.Secret, proxy.User = "secret", "bob"
	for _, c := range []struct{ path, user, want string }{
		{"/readyz?leader=true", "", "/readyz takes no options"},
		{"/livez?verbose", "", "/livez takes no options"},
		{"/readyz", "", ""},
		{"/v1/state/counter", "ann", `the user name "ann" is ignored`},
		{"/v1/state/counter", "bob", ""},
		{"/v1/state/counter", "", ""},
	} {
		r, w := httptest.NewRequest("GET", "http://localhost"+c.path, nil), httptest.NewRecorder()
		r.SetBasicAuth(c.user, "secret")
		proxy.http.Handler.ServeHTTP(w, r)
		if got := w.Header().Get(warningHeader); w.Code != 200 || !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s as %q: got %d and the warning %q, want %q", c.path, c.user, w.Code, got, c.want)
		}
	}
}

func BenchmarkCheckHeaders(b *testing.B) {
	header := http.Header{"User-Agent": {"a"}, "Content-Length": {"3"}, "Prefer": {"values=exact"}, "Idempotency-Key": {"1.1"}}
	var o options
	for b.Loop() {
		o.checkHeaders(header)
	}
}

func TestIgnoredInputIsReported(t *testing.T) {
	s := newSite(t, node.Config{})
	const private = "local V = object 'vault'\n---@private\nfunction V.replicated:wipe() end\n"
	for _, c := range []struct {
		status              int
		want, request, body string
	}{
		{400, `/takes no request body`, "DELETE /v1/objects/lock", `{"dry_run":true}`},
		{400, `/takes no request body`, "DELETE /v1/users/ann", `{"dry_run":true}`},
		{200, `/name should be string, but is a number`, "POST /v1/call/lock/is_acquired", `[42]`},
		{200, `/watch is a built-in name`, "POST /v1/calls", `{"create":"watch","prototype":"counter"}`},
		{400, `/use POST`, "GET /v1/call/counter/get", `["a"]`},
		{400, `/takes no request body`, "GET /v1/state/counter", `["value"]`},
		{400, `/takes no request body`, "GET /v1/live/counter/nothing", `["a"]`},
		{400, `/only a Lua comment`, "POST /v1/exec", `{"source":"return counter:inc() --dry-run"}`},
		{400, `/can't hold null`, "POST /v1/exec?values=exact", `{"source":"return ...","args":[[1,null,2]]}`},
		{200, `/"warnings":\["the trailing slash`, "GET /v1/state/counter/", ""},
		{200, `/^{"values":\[0\],"index":\d+}`, "GET /v1/call/counter/get", `{}`},

		{200, `/"warnings":\["counter:get: argument #1 has no parameter`, "GET /v1/call/counter/get/a", ""},
		{200, `/"warnings":\["counter:inc: argument #2 has no parameter`, "POST /v1/call/counter/inc", `[1,{"ttl":5}]`},
		{200, `/"warnings":\["counter:inc: argument #2 has no parameter`, "POST /v1/calls", `["counter","inc",1,2]`},
		{200, `/"index":\d+}`, "POST /v1/call/counter/inc", `[1,null]`},
		{200, `/"warnings":\["kv:keys: a negative limit`, "GET /v1/call/kv/keys/-1", ""},
		{200, `/"warnings":\["kv:keys: a negative limit`, "POST /v1/call/kv/keys", `{"limit":-1}`},
		{200, `/"warnings":\["kv:keys: a negative limit`, "POST /v1/calls?values=exact", `["kv","keys",-1]`},
		{200, `/"index":\d+}`, "POST /v1/call/kv/keys", `[0]`},
		{200, `/"warnings":\["argument 2 has null in an array`, "POST /v1/call/kv/set", `["a",{"rows":[1,null,3]}]`},
		{200, `/"warnings":\["argument 2 has null in an array`, "POST /v1/calls", `["kv","set","a",[[null]]]`},
		{200, `/"warnings":\["argument 1 has null in an array`, "POST /v1/exec", `{"source":"return ...","args":[[1,null]]}`},
		{200, `/"index":\d+}`, "POST /v1/call/kv/set", `["a",[{"b":null}]]`},
		{200, `/"warnings":.*ignores args`, "POST /v1/exec", `{"source":"return 1","args":[1]}`},
		{200, `/"warnings":.*ignores args`, "POST /v1/exec", `{"source":"return 1","args":[1],"dry_run":true}`},
		{200, `/"warnings":.*takes 1 of the 2 args`, "POST /v1/exec", `{"source":"kv.data.z = ...","args":[7,8]}`},
		{200, `/"warnings":.*b is nil`, "POST /v1/exec", `{"source":"local a, b = ... kv.data[a] = b","args":["z"]}`},
		{200, `/"warnings":.*f is never called`, "POST /v1/exec", `{"source":"local function f() end"}`},
		{200, `/"index":\d+}`, "POST /v1/exec", `{"source":"local a = ... return a, select('#', ...)","args":[7,8]}`},
		{200, `/"warnings":\["exec:1: counter:inc: argument #2 is ignored`, "POST /v1/exec", `{"source":"return counter:inc(1, 2)"}`},
		{200, `/"warnings":\["exec:1: now: argument #1`, "POST /v1/exec", `{"source":"return now(1)","dry_run":true}`},
		{200, `/"index":\d+}`, "POST /v1/exec", `{"source":"return counter:get()","read_only":true}`},

		{200, `/"report":\["vault.lua:2:4: warning: @private has no effect.*"warnings":\["vault.lua:2:4: @private`, "PUT /v1/scripts/vault.lua", private},
		{200, `/"warnings":\["empty.lua:1:1: the script defines no object`, "PUT /v1/scripts/empty.lua", ""},
		{200, `/^{"report":\["module.lua: no deployed script requires this module yet"\],"index":\d+}`, "PUT /v1/scripts/module.lua", "return {}"},
		{200, `/"index":\d+}`, "PUT /v1/scripts/jobs.lua", `object("jobs", "kv")`},
		{200, `/"warnings":.*jobs becomes an instance of counter`, "PUT /v1/scripts/jobs.lua", `object("jobs", "counter")`},
		{200, `/"warnings":\["call:countr allows nothing`, "PUT /v1/users/bob", `{"rights":["call:countr"]}`},
	} {
		s.expect(c.status, c.want, c.request, c.body)
	}
	s.expect(200, `/"warnings":\["the header If-Match has no effect`, "POST /v1/call/counter/inc", `[1]`, `If-Match: "5"`)
	s.expect(200, `/"warnings":\["the header If-Match has no effect`, "POST /v1/calls", `["counter","inc",1]`, `If-Match: "5"`)
	s.expect(200, `/"warnings":\["the header If-Match has no effect`, "POST /v1/exec", `{"source":"return 1"}`, `If-Match: "5"`)
	s.expect(200, `/"warnings":\["the Idempotency-Key header is empty`, "POST /v1/call/counter/inc", `[1]`, "Idempotency-Key: ")
	s.expect(200, `/"warnings":.*"Idempotency-Key has no effect`, "PUT /v1/users/bob", `{"rights":["read"]}`, "Idempotency-Key: "+s.session()+".1")
}

// A node without a leader may not know the cluster's members.
func TestDoubtfulMembersAreReported(t *testing.T) {
	n, err := node.Start(node.Config{Name: "n1", Addr: "127.0.0.1:0", Expect: 3})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Kill)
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
