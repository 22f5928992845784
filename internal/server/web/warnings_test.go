package web

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/server/watch"
)

// warningsOf returns a response's status and its warning headers. It does not read the body,
// which may be a stream.
func (s *site) warningsOf(what, body string, heads ...string) (int, string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	answer := s.request(ctx, what, body, heads...)
	defer answer.Body.Close()
	return answer.StatusCode, strings.Join(answer.Header.Values("Syncsh-Warning"), "\n")
}

const usesKV = "local U = object 'user'\nfunction U.query:get() return kv:get('a') end\n"

// Responses that have no JSON object for their warnings carry them in a header.
func TestWarningHeader(t *testing.T) {
	s := newSite(t, node.Config{})
	s.deploySource("user.lua", usesKV)
	s.expect(200, `/"warnings":.*runs without a cluster key`, "PUT /v1/users/bob", `{"rights":["read"]}`)
	key := "Idempotency-Key: " + s.session() + ".1"
	for _, c := range []struct{ want, request, body, head string }{
		{"read=stale has no effect", "PUT /v1/objects/a?read=stale", `{"prototype":"counter"}`, ""},
		{"read=stale has no effect", "GET /v1/watch/kv?read=stale", "", ""},
		{"read=stale has no effect", "GET /v1/status?read=stale", "", ""},
		{"", "GET /v1/objects?read=stale", "", ""},
		{"option from is empty", "GET /v1/watch?topic=t&from=", "", ""},
		{"takes no request body", "GET /v1/objects", `{"name":"kv"}`, ""},
		{"takes no request body", "POST /v1/session", `{"ttl":5}`, ""},
		{"", "POST /v1/session", `{}`, ""},
		{"Idempotency-Key has no effect", "POST /v1/session", "", key},
		{"Idempotency-Key header is empty", "DELETE /v1/objects/a", "", "Idempotency-Key: "},
		{"If-None-Match has no effect", "PUT /v1/objects/b", `{"prototype":"counter"}`, "If-None-Match: *"},
		{"trailing slash", "GET /v1/watch/kv/", "", ""},
		{"trailing slash", "GET /v1/mirror/kv/data/", "", ""},
		{"", "GET /v1/mirror/kv/data/a%2F", "", ""},
		{"argument #1 has no parameter", "GET /v1/live/counter/get/a", "", ""},
		{"counter.get is a method", "GET /v1/watch/counter/get", "", ""},
		{"counter.inc is a method", "GET /v1/mirror/counter/inc", "", ""},
		{"", "GET /v1/watch/counter/value", "", ""},
		{"not a pattern", "GET /v1/watch?topic=order*", "", ""},
		{"", "GET /v1/watch?topic=*", "", "Prefer: values=exact, heartbeat=1, order=any"},
		{"option values=plain overrides it", "GET /v1/watch/kv?values=plain", "", "Prefer: values=exact"},
		{"option values=exact overrides it", "GET /v1/watch/kv?values=exact", "", "Prefer: values=plain"},
		{"", "GET /v1/watch/kv?values=exact", "", "Prefer: values=exact"},
		{"", "GET /v1/watch/kv?values=exact", "", "Prefer: heartbeat=1"},
		{"preference heartbeat=250ms", "GET /v1/watch/kv", "", "Prefer: heartbeat=250ms"},
		{"preference caf%C3%A9", "GET /v1/objects", "", "Prefer: café"},
		{"has no lines", "POST /v1/calls", "", ""},
		{"call:countr allows nothing", "PUT /v1/users/bob/rights", `{"rights":["call:countr"]}`, ""},
		{"without a cluster key", "DELETE /v1/users/bob", "", ""},
		{"broken call: user.lua:2", "DELETE /v1/objects/kv", "", ""},
		{"", "DELETE /v1/objects/b", "", ""},
	} {
		var heads []string
		if c.head != "" {
			heads = append(heads, c.head)
		}
		status, got := s.warningsOf(c.request, c.body, heads...)
		if status >= 300 || !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s %s: got %d with the warnings %q, want %q", c.request, c.head, status, got, c.want)
		}
	}

	// A proxy fails a response whose headers exceed its buffer, which is 4 KiB in nginx.
	many := "Prefer: " + strings.Repeat("x", 5000) + ",a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p"
	if _, got := s.warningsOf("GET /v1/objects", "", many); len(got) > 2048 || !strings.Contains(got, "more warnings") {
		t.Errorf("got %d bytes of warnings: %s", len(got), got)
	}
}

func TestWarningsField(t *testing.T) {
	s := newSite(t, node.Config{})
	s.deploySource("user.lua", usesKV)
	const clean = `/"index":\d+}$`
	for _, c := range []struct {
		status                    int
		want, request, body, head string
	}{
		{200, `/"warnings":.*key \\"x\\" twice`, "POST /v1/call/kv/set", `["a",[{"x":1,"\u0078":2}]]`, ""},
		{200, `/"warnings":.*key \\"by\\" twice`, "POST /v1/call/counter/inc", `{"by":1,"by":2}`, ""},
		{200, `/twice.*\n.*"index":\d+}$`, "POST /v1/calls", `["kv","set","a",{"x":1,"x":2}]` + "\n" + `["kv","len"]`, ""},
		{200, clean, "POST /v1/call/kv/set", `["a",{"x":{"x":"1:2"},"y":[{"x":{"$number":"inf"}},"x"]}]`, ""},
		{400, `/twice`, "POST /v1/call/kv/set?values=exact", `["a",{"x":1,"x":2}]`, ""},
		{400, `/twice`, "POST /v1/exec", `{"source":"counter:inc()","dry_run":true,"dry_run":false}`, ""},
		{400, `/twice`, "POST /v1/scripts", `{"a.lua":"object 'a'","a.lua":"object 'b'"}`, ""},
		{400, `/twice`, "PUT /v1/users/bob", `{"rights":["read"],"rights":["admin"]}`, ""},
		{200, `/"status":400.*twice`, "POST /v1/calls", `{"drop":"lock","drop":"counter"}`, ""},

		{200, `/"warnings":.*argument 1 is sent as a string`, "GET /v1/call/kv/get/%5B9007199254740993%5D", "", ""},
		{200, `/"warnings":.*trailing slash`, "GET /v1/call/kv/get/", "", ""},
		{200, `/"warnings":.*can't be a key`, "GET /v1/state/kv/data/null", "", ""},
		{200, `/"warnings":.*counter.get is a method`, "GET /v1/state/counter/get", "", ""},
		{200, clean, "GET /v1/state/counter/absent", "", ""},
		{200, `/"warnings":.*preference values=exat`, "GET /v1/call/counter/get", "", "Prefer: values=exat"},
		{400, `/can't hold null`, "POST /v1/call/kv/set", `["a",[null]]`, `Prefer: Values = "exact"; x=1`},
		{200, `/"warnings":.*credentials were not checked`, "GET /v1/call/counter/get", "", "Authorization: Basic YTpi"},
		{200, `/"warnings":.*X-Idempotency-Key is ignored`, "POST /v1/call/counter/inc", "", "X-Idempotency-Key: 1.1"},
		{200, `/"warnings":.*single line`, "PUT /v1/scripts/one.lua", "local O = object 'one' -- its methods", "Content-Type: application/x-www-form-urlencoded"},
		{200, `/"warnings":.*name it m.lua`, "PUT /v1/scripts/m", "return {}", ""},
		{200, `/"warnings":.*header is empty`, "PUT /v1/scripts/m.lua", "return {}", "Idempotency-Key: "},
		{200, `/"warnings":.*header is empty`, "POST /v1/calls", `{"create":"c","prototype":"kv"}`, "Idempotency-Key: "},

		{200, `/"warnings":.*no statements`, "POST /v1/exec", `{"source":"-- repair counter.value = 1"}`, ""},
		{200, `/"warnings":.*ignores args`, "POST /v1/exec", `{"source":"return 'wait...'","args":[1]}`, ""},
		{200, clean, "POST /v1/exec", `{"source":"return 'wait...', ...","args":[1]}`, ""},
		{200, `/"warnings":.*not checked`, "POST /v1/exec", `{"source":"return 1` + strings.Repeat(" ", lintedMax) + `"}`, ""},
		{200, `/^{"values":\[\],"index":\d+}\n.*broken call: user.lua:2`, "POST /v1/calls", `{"drop":"c"}` + "\n" + `{"drop":"kv"}`, ""},
	} {
		var heads []string
		if c.head != "" {
			heads = append(heads, c.head)
		}
		s.expect(c.status, c.want, c.request, c.body, heads...)
	}
}

func TestTwoIdempotencyKeys(t *testing.T) {
	r, _ := http.NewRequest("POST", "/v1/calls", nil)
	r.Header["Idempotency-Key"] = []string{"7.1", "7.2"}
	if o, err := optionsOf(r); err != nil || len(o.warnings) != 1 {
		t.Errorf("got %+v, %v; want a warning", o, err)
	}
}

// A deploy through another node removes a parameter. The calls still succeed, so nothing else
// would refresh the cached description.
func TestWarningsFollowDeploys(t *testing.T) {
	s := newSite(t, node.Config{})
	s.deploySource("o.lua", "local O = object 'o'\nfunction O.replicated:m(a, b) return 1 end")
	s.expect(200, `/"index":\d+}$`, "POST /v1/call/o/m", `[1,2]`)
	s.deploySource("o.lua", "local O = object 'o'\nfunction O.replicated:m(a) return 1 end")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for {
		if _, text := s.ask("POST /v1/call/o/m", `[1,2]`); strings.Contains(text, "argument #2 has no parameter") {
			return
		}
		if !sleep(ctx, recheckEvery/10) {
			t.Fatal("the surplus argument is never reported")
		}
	}
}

// If a result's annotations can't be read, no subscriber gets a guess at its form.
func TestLiveResultNeedsItsDescription(t *testing.T) {
	s := newSite(t, node.Config{})
	index := s.deploySource("shelf.lua", shelf)
	server := OfClient(s.member, nil)
	defer server.Close()
	a := server.users[""]
	o := &options{timeout: patience}
	d, err := a.describe(t.Context(), o, "shelf", true)
	if err != nil {
		t.Fatal(err)
	}
	res, err := s.member.Exec(t.Context(), client.OpQuery, client.Linearizable, command.AppendQuery(nil, "shelf", "mine", encoded()))
	if err != nil {
		t.Fatal(err)
	}
	st := newStream(a, o)
	st.live, st.spec.Object, st.spec.Method = &liveQuery{d: d}, "shelf", "mine"
	s.member.Close() // the lookup now fails
	u := &watch.Update{Index: index + 10, Result: command.AppendOK(nil, index+10, res.Values)}
	if text, err := st.result(u); err == nil {
		t.Errorf("got the result %s", text)
	}
}

// Repeating PUT /v1/users/NAME revokes the user's secret, so the response says so.
func TestReplacedUserWarning(t *testing.T) {
	s := newSite(t, node.Config{})
	for _, existed := range []bool{false, true} {
		if _, text := s.ask("PUT /v1/users/bob", `{"rights":["read"]}`); strings.Contains(text, "bob already existed") != existed {
			t.Errorf("existed is %v: %s", existed, text)
		}
	}
}
