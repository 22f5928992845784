package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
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

// Responses that have no JSON object for their warnings carry them in a header.
func TestWarningHeader(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/"warnings":.*runs without a cluster key`, "PUT /v1/users/bob", `{"rights":["read"]}`)
	for _, c := range []struct{ want, request, body, head string }{
		{"credentials were not checked", "GET /v1/watch/kv", "", "Authorization: Basic YTpi"},
		{"call:caf allows nothing", "PUT /v1/users/bob/rights", `{"rights":["call:caf"]}`, ""},

		{"", "GET /v1/status?read=stale", "", ""},
		{"", "GET /v1/objects", `{"name":"kv"}`, "Prefer: respond-async, wait=5"},
		{"", "GET /v1/watch?topic=order*&from=", "", ""},
		{"", "GET /v1/watch/kv?values=plain", "", "Prefer: values=exact"},
		{"", "GET /readyz?verbose", "", ""},
		{"", "POST /v1/calls", "", ""},
		{"", "DELETE /v1/objects/kv", "", ""},
	} {
		var heads []string
		if c.head != "" {
			heads = append(heads, c.head)
		}
		status, got := s.warningsOf(c.request, c.body, heads...)
		if status >= 300 || !strings.Contains(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%s %s: got %d with the warnings %q, want %q", c.request, c.head, status, got, c.want)
		}
	}
}

// A proxy fails a response whose headers exceed its buffer, which is 4 KiB in nginx.
func TestWarningHeaderIsBounded(t *testing.T) {
	w := httptest.NewRecorder()
	setWarningHeader(w, slices.Repeat([]string{"café\n" + strings.Repeat("x", 5000)}, 20))
	got := strings.Join(w.Header().Values(warningHeader), "\n")
	if len(got) > 2048 || !strings.HasPrefix(got, "caf%C3%A9%0Axx") || !strings.Contains(got, "more warnings") {
		t.Errorf("got %d bytes of warnings: %s", len(got), got)
	}
}

func TestWarningsField(t *testing.T) {
	s := newSite(t, node.Config{})
	const clean = `/"index":\d+}$`
	for _, c := range []struct {
		status                    int
		want, request, body, head string
	}{
		{400, `/key \\"x\\" twice`, "POST /v1/call/kv/set", `["a",[{"x":1,"\u0078":2}]]`, ""},
		{400, `/key \\"by\\" twice`, "POST /v1/call/counter/inc", `{"by":1,"by":2}`, ""},
		{200, `/"status":400.*twice.*\n.*"index":\d+}$`, "POST /v1/calls", `["kv","set","a",{"x":1,"x":2}]` + "\n" + `["kv","len"]`, ""},
		{200, clean, "POST /v1/call/kv/set", `["a",{"x":{"x":"1:2"},"y":[{"x":{"$number":"inf"}},"x"]}]`, ""},
		{400, `/twice`, "POST /v1/call/kv/set?values=exact", `["a",{"x":1,"x":2}]`, ""},
		{400, `/twice`, "POST /v1/exec", `{"source":"counter:inc()","dry_run":true,"dry_run":false}`, ""},
		{400, `/twice`, "POST /v1/scripts", `{"a.lua":"object 'a'","a.lua":"object 'b'"}`, ""},
		{400, `/twice`, "PUT /v1/users/bob", `{"rights":["read"],"rights":["admin"]}`, ""},
		{200, `/"status":400.*twice`, "POST /v1/calls", `{"drop":"lock","drop":"counter"}`, ""},

		{400, `/can't hold null`, "POST /v1/call/kv/set", `["a",[null]]`, `Prefer: Values = "exact"; x=1`},
		{200, `/"warnings":.*credentials were not checked`, "GET /v1/call/counter/get", "", "Authorization: Basic YTpi"},
		{400, `/Idempotency-Key is empty`, "PUT /v1/scripts/m.lua", "return {}", "Idempotency-Key: "},
		{400, `/Idempotency-Key is empty`, "POST /v1/calls", `{"create":"c","prototype":"kv"}`, "Idempotency-Key: "},

		{200, clean, "POST /v1/call/counter/inc", `[1]`, "X-Syncsh-Trace: 1"},
		{200, clean, "POST /v1/call/kv/set", `["a",[1,null,3]]`, ""},
		{200, clean, "GET /v1/state/counter/get", "", ""},
		{200, clean, "POST /v1/exec", `{"source":"return counter:inc(1)","args":[1]}`, ""},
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
	if o, err := optionsOf(r); err == nil {
		t.Errorf("got %+v, want an error", o)
	}
}

// If a result's annotations can't be read, no subscriber gets a guess at its form.
func TestLiveResultNeedsItsDescription(t *testing.T) {
	s := newSite(t, node.Config{})
	index := s.deploySource("shelf.lua", shelf)
	server := s.serverOfClient()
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
