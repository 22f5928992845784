package web

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/scripts"
)

var patience = wiretest.Patience

// site is a single-node test cluster that serves HTTP. It has an HTTP client for the requests under
// test, and a client of the binary protocol (the field member) for setting things up.
type site struct {
	t      testing.TB
	node   *node.Node
	web    *Server
	member *client.Client
	url    string
	http   *http.Client
	login  *client.Target // the credentials to send, or nil for none
}

func newSite(t testing.TB, conf node.Config) *site {
	t.Helper()
	conf.Name, conf.Addr, conf.Expect = "n1", "127.0.0.1:0", 1
	n := cluster.Launch(t, conf)
	server := OfNode(n, nil)
	// On a busy host, a call can outlast the default timeout.
	server.Timeout = patience
	go server.Serve(n.Web()) // Serve returns when the node stops
	cluster.AwaitReady(t, n)
	c, err := client.Dial(t.Context(), client.Config{Addrs: []string{"n1"}, Dial: n.DialMember, Timeout: patience})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() }) // Close always returns nil
	s := &site{t: t, node: n, web: server, member: c, url: "http://" + n.Addr(), http: &http.Client{Transport: &http.Transport{}}}
	t.Cleanup(s.http.CloseIdleConnections)
	s.deploy("counter", "kv", "lock")
	return s
}

// serverOfClient returns another server, which relays requests to the node through a client.
func (s *site) serverOfClient() *Server {
	server := OfClient(s.member, nil)
	server.Timeout = patience
	return server
}

func (s *site) deploy(names ...string) {
	s.t.Helper()
	for _, name := range names {
		script, ok := scripts.Get(name + ".lua")
		if !ok {
			s.t.Fatalf("no script %s", name)
		}
		if _, _, err := s.member.Deploy(s.t.Context(), []client.Script{script}); err != nil {
			s.t.Fatal(err)
		}
	}
}

// request sends an HTTP request and returns the response. methodAndPath has the form "METHOD PATH",
// and each header has the form "Name: value".
func (s *site) request(ctx context.Context, methodAndPath, body string, headers ...string) *http.Response {
	s.t.Helper()
	method, path, _ := strings.Cut(methodAndPath, " ")
	r, err := http.NewRequestWithContext(ctx, method, s.url+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
		if name == "Host" {
			r.Host = value
		}
	}
	if s.login != nil {
		r.SetBasicAuth(s.login.User, s.login.Secret)
	}
	resp, err := s.http.Do(r)
	if err != nil {
		s.t.Fatalf("%s: %v", methodAndPath, err)
	}
	return resp
}

func (s *site) ask(methodAndPath, body string, headers ...string) (status int, text string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	resp := s.request(ctx, methodAndPath, body, headers...)
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatalf("%s: %v", methodAndPath, err)
	}
	isProbe := strings.Contains(methodAndPath, "/livez") || strings.Contains(methodAndPath, "/readyz")
	if kind := resp.Header.Get("Content-Type"); resp.StatusCode >= 400 && kind != "application/problem+json" && !isProbe {
		s.t.Errorf("%s: an error as %s", methodAndPath, kind)
	}
	return resp.StatusCode, strings.TrimSuffix(string(b), "\n")
}

// expect sends a request and checks the status and body of the response. methodAndPath is, for
// example, "GET /livez". want is either the exact expected body, or a slash followed by a regular
// expression that the body must match.
func (s *site) expect(status int, want, methodAndPath, body string, headers ...string) {
	s.t.Helper()
	got, text := s.ask(methodAndPath, body, headers...)
	ok := text == want
	if pattern, isPattern := strings.CutPrefix(want, "/"); isPattern {
		ok = regexp.MustCompile(pattern).MatchString(text)
	}
	if got != status || !ok {
		s.t.Errorf("%s %s: %d %s\nwant %d %s", methodAndPath, body, got, text, status, want)
	}
}

func TestRequests(t *testing.T) {
	s := newSite(t, node.Config{})
	for _, c := range []struct {
		what, body string
		status     int
		want       string
	}{
		{"POST /v1/call/counter/inc", `[5]`, 200, `/^{"values":\[5\],"index":\d+}$`},
		{"POST /v1/call/counter/inc", `{"by":2}`, 200, `/^{"values":\[7\]`},
		{"POST /v1/call/counter/inc", ``, 200, `/^{"values":\[8\]`},
		{"POST /v1/call/counter/get", ``, 200, `/^{"values":\[8\]`},
		{"GET /v1/call/counter/get", ``, 200, `/^{"values":\[8\]`},
		{"GET /v1/call/counter/inc", ``, 405, `/counter:inc changes the state: use POST`},
		{"POST /v1/call/counter/inc", `{"bye":2}`, 400, `/counter:inc takes \(by\)`},
		{"POST /v1/call/counter/inc", `[1`, 400, `/invalid JSON.*"happened":false`},
		{"POST /v1/call/counter/inc", `5`, 400, `/array of arguments`},
		{"POST /v1/call/counter/inc", `[1234567890123456789]`, 400, `/can't hold`},
		{"POST /v1/call/counter/inc", `["x"]`, 400, `/by: expected number, got string","happened":false`},
		{"POST /v1/call/lock/try_acquire", `["door","ann",-1]`, 422, `/"code":"script".*"happened":false,"traceback":`},
		{"POST /v1/call/counter/nope", `[]`, 404, `/no method 'nope' in counter`},
		{"POST /v1/call/nope/inc", `[]`, 404, `/no object 'nope'`},
		{"POST /v1/call/kv/set", `["size",{"w":3,"h":[1,{"$number":"nan"}],"b":{"$bytes":"AAH/"},"m":{"$map":[[1,"x"],["1","y"]]}}]`, 200, `/^{"values":\[null\]`},
		// The first two numbers are 2^60 and -2^64, which a float64 holds exactly.
		{"POST /v1/call/kv/set", `["big",[1152921504606846976,-18446744073709551616,1e+21,1e-7,9007199254740993.5]]`, 200, `/^{"values":\[null\]`},
		{"GET /v1/call/kv/get/big", ``, 200, `/^{"values":\[\[1152921504606846976,-18446744073709551616,1e\+21,1e-7,9007199254740994\]\]`},
		{"GET /v1/call/kv/get/size", ``, 200, `/^{"values":\[{"b":{"\$bytes":"AAH/"},"h":\[1,{"\$number":"nan"}\],"m":{"\$map":\[\[1,"x"\],\["1","y"\]\]},"w":3}\]`},
		{"GET /v1/state/kv/data/size/h/1", ``, 200, `/^{"values":\[1\]`},
		{"GET /v1/state/kv/data/size/m/%221%22", ``, 200, `/^{"values":\["y"\]`},
		{"GET /v1/state/kv/data/size/m/1", ``, 200, `/^{"values":\["x"\]`},
		{"GET /v1/state/kv/data/none", ``, 200, `/^{"values":\[null\]`},
		{"GET /v1/state/kv/data/size/w/3", ``, 400, `/attempt to index`},
		{"GET /v1/state/nope", ``, 404, `/no object`},
		{"GET /v1/call/counter/get?read=bounded&max-staleness=1s&timeout=2s", ``, 200, `/^{"values":\[8\]`},
		{"GET /v1/call/counter/get?read=often", ``, 400, `/expected linearizable`},
		{"GET /v1/call/counter/get?max-staleness=1s", ``, 400, `/requires read=bounded`},
		{"GET /v1/call/counter/get?timeout=soon", ``, 400, `/invalid duration`},
		{"GET /v1/call/counter/get?color=red", ``, 400, `/unknown option`},
		{"PUT /v1/scripts/a.lua", "local A = object 'a'\nfunction A.query:one() return 1 end", 200, `/^{"report":\["a: new, version 1 \(a.lua\)"\],"index":\d+}$`},
		{"GET /v1/call/a/one", ``, 200, `/^{"values":\[1\]`},
		{"PUT /v1/scripts/a.lua", "object 'a' oops", 400, `/a.lua:1`},
		{"POST /v1/scripts", `{"b.lua":"object 'b'","c.lua":"object 'c' oops"}`, 400, `/c.lua:1`},
		{"GET /v1/state/b", ``, 404, `/no object`}, // the failed deploy did not create b either
		{"POST /v1/scripts", `[]`, 400, `/script names to their source`},
		{"GET /v1/objects", ``, 200, `/"name":"a.lua"`},
		{"DELETE /v1/objects/a", ``, 204, ``},
		{"DELETE /v1/objects/a", ``, 404, `/no object`},
		{"GET /v1/status", ``, 200, `/^{"healthy":true`},
		{"GET /v1/members", ``, 200, `/^\[{"name":"n1"`},
		{"PATCH /v1/members", ``, 405, `/accepts GET`},
		{"GET /v1/nothing", ``, 404, `/docs/HTTP.md`},
		{"GET /livez", ``, 200, `ok`},
		{"GET /readyz", ``, 200, `ok`},
	} {
		s.expect(c.status, c.want, c.what, c.body)
	}
}

// An empty Lua table could be encoded in JSON as either [] or {}. The server must choose according
// to the method's @return annotations.
func TestEmptyLists(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/report`, "PUT /v1/scripts/x.lua", `local X = object 'x'
---@class Page
---@field items string[]
---@field by table<string, integer[]>
---@return string[]
---@return Page?
---@return table
function X.query:f() return {}, {items = {}, by = {a = {}}}, {} end
function X.query:g() return {} end`)
	s.expect(200, `/^{"values":\[\[\],{"by":{"a":\[\]},"items":\[\]},{}\]`, "GET /v1/call/x/f", "")
	s.expect(200, `/^{"values":\[{}\]`, "GET /v1/call/x/g", "")
	s.expect(200, `/^{"values":\[\[\],`, "POST /v1/calls", `["x","f"]`)
	s.expect(200, `/"/v1/call/x/f"`, "GET /v1/openapi.json", "")

	// Users may write type aliases that refer to themselves or that expand exponentially. Such
	// aliases must not make the server hang or crash.
	odd := []string{"---@alias L L|number", "---@alias A99 string[]"}
	for i := range 99 {
		odd = append(odd, fmt.Sprintf("---@alias A%d A%d|A%d", i, i+1, i+1))
	}
	s.expect(200, `/report`, "PUT /v1/scripts/odd.lua", strings.Join(odd, "\n")+`
local Odd = object 'odd'
---@return L
---@return A0
function Odd.query:f() return 1, {} end`)
	s.expect(200, `/^{"values":\[1,`, "GET /v1/call/odd/f", "")
	s.expect(200, `/"/v1/call/odd/f"`, "GET /v1/openapi.json", "")
}

// /readyz must report on the local node only. The server also has a client that can fail over to
// any node of the cluster, and must not use that client for this check. Here the client is
// connected to a healthy node, while the local node has no cluster and so is not ready.
func TestReadinessIsLocal(t *testing.T) {
	other := newSite(t, node.Config{})
	alone, err := node.Start(node.Config{Name: "n2", Addr: "127.0.0.1:0", Expect: 2}) // the second node never joins
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(alone.Kill)
	s := OfNode(alone, nil)
	t.Cleanup(s.Close)
	s.members = other.member
	w := httptest.NewRecorder()
	s.getReady(w, httptest.NewRequest("GET", "/readyz", nil))
	if w.Code != http.StatusServiceUnavailable {
		t.Errorf("a node without a cluster: %d %s", w.Code, w.Body)
	}
}

// A node that has a leader and can't keep up with it is not ready.
func TestNotReadyWhileLagging(t *testing.T) {
	effort.Long(t)
	t.Parallel()
	leader, disk := newSite(t, node.Config{}), persist.NewMemFS()
	n := cluster.Launch(t, node.Config{Name: "n2", Addr: "127.0.0.1:0", Join: []string{leader.node.Addr()}, Data: t.TempDir(), FS: disk})
	s := OfNode(n, nil)
	t.Cleanup(s.Close)
	callUntil := func(want int) {
		t.Helper()
		for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(node.TickInterval) {
			if _, err := leader.member.Call(t.Context(), "kv", "set", "k", strings.Repeat("x", 32<<10)); err != nil {
				t.Fatal(err)
			}
			w := httptest.NewRecorder()
			s.getReady(w, httptest.NewRequest("GET", "/readyz", nil))
			if w.Code == want {
				return
			}
		}
		t.Fatalf("/readyz never answers %d", want)
	}
	callUntil(http.StatusOK)
	disk.SetSpace(0)
	callUntil(http.StatusServiceUnavailable)
	disk.SetSpace(-1)
	callUntil(http.StatusOK)
}

// A deploy can add methods, turn a query into a write or the reverse, and reorder parameters. The
// very next request must use the new definitions, not the ones that the server has cached.
func TestDeploysAreNoticed(t *testing.T) {
	s := newSite(t, node.Config{})
	put := func(source string) {
		t.Helper()
		s.expect(200, `/report`, "PUT /v1/scripts/x.lua", "local X = object 'x'\n"+source)
	}
	put("function X.query:f(a, b) return a .. b end")
	s.expect(200, `/\["12"\]`, "POST /v1/call/x/f", `{"a":1,"b":2}`)
	put("function X.replicated:f(b, a) return a .. b end")
	s.expect(200, `/\["12"\]`, "POST /v1/call/x/f", `{"a":1,"b":2}`)
	s.expect(200, `/\["21"\]`, "POST /v1/call/x/f", `[1,2]`)
	put("function X.query:f(b, a) return a .. b end\nfunction X.query:g() return 1 end")
	s.expect(200, `/\["21"\]`, "POST /v1/call/x/f", `[1,2]`)
	s.expect(200, `/\[1\]`, "GET /v1/call/x/g", ``)
}

func (s *site) session(headers ...string) string {
	s.t.Helper()
	status, text := s.ask("POST /v1/session", "", headers...)
	var answer struct{ Session uint64 }
	if err := json.Unmarshal([]byte(text), &answer); err != nil || status != 201 || answer.Session == 0 {
		s.t.Fatalf("session: %d %s", status, text)
	}
	return fmt.Sprint(answer.Session)
}

// A request that is retried with the same idempotency key executes once.
func TestIdempotencyKeys(t *testing.T) {
	s := newSite(t, node.Config{})
	key := "Idempotency-Key: " + s.session()
	_, first := s.ask("POST /v1/call/counter/inc", `[5]`, key+".1")
	s.expect(200, first, "POST /v1/call/counter/inc", `[5]`, key+".1")
	_, both := s.ask("POST /v1/calls", "[\"counter\",\"inc\"]\n[\"counter\",\"inc\"]", key+".2")
	if !strings.Contains(both, `[6]`) || !strings.Contains(both, `[7]`) {
		t.Errorf("batch: %s", both)
	}
	s.expect(200, both, "POST /v1/calls", "[\"counter\",\"inc\"]\n[\"counter\",\"inc\"]", key+".2")
	s.expect(200, `/\[7\]`, "GET /v1/call/counter/get", "")
	s.expect(409, `/"code":"forgotten".*"happened":null`, "POST /v1/call/counter/inc", `[5]`, key+".1")
	s.expect(409, `/"code":"session".*"happened":null`, "POST /v1/call/counter/inc", `[5]`, "Idempotency-Key: 99999.1")
	s.expect(400, `/SESSION.NUMBER.*random key`, "POST /v1/call/counter/inc", `[5]`, "Idempotency-Key: 3f1c2a34-0d6c-4f0e-8a54-0f2f6f9c7c11")
	s.expect(400, `/limited to 1024 lines`, "POST /v1/calls", strings.Repeat("[\"counter\",\"inc\"]\n", 1025), key+".4")
	s.expect(200, `/\[7\]`, "GET /v1/call/counter/get", "")
}

// Each line of a batch is one call, and the responses come in the same order.
func TestBatch(t *testing.T) {
	s := newSite(t, node.Config{})
	var lines strings.Builder
	const n = 5000
	for i := range n {
		if i%100 == 99 {
			lines.WriteString("[\"counter\",\"nope\"]\n")
		} else {
			fmt.Fprintf(&lines, "[\"kv\",\"set\",\"k%d\",%d]\n", i, i)
		}
	}
	_, text := s.ask("POST /v1/calls", lines.String())
	answers := strings.Split(text, "\n")
	if len(answers) != n {
		t.Fatalf("%d answers", len(answers))
	}
	for i, a := range answers {
		if want := `{"values":[null],"index":`; (i%100 != 99 && !strings.HasPrefix(a, want)) || (i%100 == 99 && !strings.Contains(a, `"code":"not_found"`)) {
			t.Fatalf("line %d: %s", i+1, a)
		}
	}
	s.expect(200, fmt.Sprintf(`/\[%d\]`, n-n/100), "GET /v1/call/kv/len", "")
	s.expect(200, ``, "POST /v1/calls", "")
	s.expect(200, `/array of object, method`, "POST /v1/calls", `["counter"]`)
}

// events opens a stream of server-sent events. It returns a function that yields the id and the
// data of the next event. The data is "" once the stream has ended.
func (s *site) events(ctx context.Context, path string, headers ...string) (next func() (id, data string)) {
	s.t.Helper()
	resp := s.request(ctx, "GET "+path, "", headers...)
	if resp.StatusCode != 200 {
		b, _ := io.ReadAll(resp.Body)
		s.t.Fatalf("%s: %s", path, b)
	}
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, 64<<20)
	id := ""
	return func() (string, string) {
		for lines.Scan() {
			if v, ok := strings.CutPrefix(lines.Text(), "id: "); ok {
				id = v
			}
			if v, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				return id, v
			}
		}
		return id, ""
	}
}

func TestWatchPath(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/null`, "POST /v1/call/kv/set", `["a",1]`)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var watchers []func() (string, string)
	// Start three watchers, one after another. Each must get the same initial value.
	for range 3 {
		next := s.events(ctx, "/v1/watch/kv/data")
		if _, data := next(); !strings.Contains(data, `"kind":"picture"`) || !strings.Contains(data, `"value":{"a":1`) {
			t.Errorf("first: %s", data)
		}
		watchers = append(watchers, next)
	}
	s.expect(200, `/1`, "POST /v1/call/kv/set", `["a",2]`)
	s.expect(200, `/2`, "POST /v1/call/kv/pop", `["a"]`)
	for _, next := range watchers {
		seen := ""
		for !strings.Contains(seen, `"removed"`) {
			_, data := next()
			if data == "" {
				t.Fatalf("it ends after %s", seen)
			}
			seen += data
		}
		if !strings.Contains(seen, `"kind":"change"`) || !strings.Contains(seen, `"path":["data","a"],"value":2`) {
			t.Errorf("seen: %s", seen)
		}
	}
	s.expect(404, `/no object`, "GET /v1/watch/nope", "")
	s.expect(400, `/requires a path`, "GET /v1/watch", "")
	s.expect(400, `/requires a topic`, "GET /v1/watch/kv?from=5", "")
}

// Each event of a topic is delivered once, even to clients that reconnect.
func TestWatchTopic(t *testing.T) {
	s := newSite(t, node.Config{})
	emit := func(from, to int) {
		for i := from; i <= to; i++ {
			s.expect(200, `/\[\d+\]`, "POST /v1/call/lock/try_acquire", fmt.Sprintf(`["door%d","anna",60]`, i))
		}
	}
	count := func(next func() (string, string), want int) (last string) {
		t.Helper()
		for seen := 0; seen < want; {
			id, data := next()
			var events []struct{ Number uint64 }
			if err := json.Unmarshal([]byte(data), &events); err != nil {
				t.Fatalf("%q: %v", data, err)
			}
			if seen += len(events); seen > want {
				t.Fatalf("more than %d events: %s", want, data)
			}
			last = id
		}
		return last
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	now := s.events(ctx, "/v1/watch?topic=acquired")
	emit(1, 5)
	last := count(now, 5)
	emit(6, 9)
	count(s.events(ctx, "/v1/watch?topic=acquired", "Last-Event-ID: "+last), 4)
	count(s.events(ctx, "/v1/watch?topic=*", "Last-Event-ID: 0"), 9)
	count(s.events(ctx, "/v1/watch?topic=acquired&from=0"), 9)
	count(now, 4)
	s.expect(400, `/Last-Event-ID`, "GET /v1/watch?topic=acquired", "", "Last-Event-ID: x")
	// An id beyond the newest event, as a client could have from before a restore, is rejected.
	s.expect(400, `/no event 10 yet, the newest is 9`, "GET /v1/watch?topic=acquired", "", "Last-Event-ID: 10")
}

// A watcher that stops reading must not block writes or other watchers. When it resumes reading, it
// must eventually receive the latest value.
func TestSlowReader(t *testing.T) {
	effort.Long(t)
	s := newSite(t, node.Config{})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	slow, quick := s.events(ctx, "/v1/watch/kv/data"), s.events(ctx, "/v1/watch/kv/data")
	big := strings.Repeat("x", 512<<10)
	const n = 40 // enough updates to overflow the socket buffers and the watch's queue
	for i := 1; i <= n; i++ {
		s.expect(200, `/values`, "POST /v1/call/kv/set", fmt.Sprintf(`["k",["%s",%d]]`, big, i))
	}
	end := fmt.Sprintf(`",%d]`, n)
	for _, next := range []func() (string, string){quick, slow} {
		for {
			_, data := next()
			if data == "" {
				t.Fatal("the stream ended")
			}
			if strings.Contains(data, end) {
				break
			}
		}
	}
}

// The server refuses cross-origin requests from a browser. It also refuses a request whose Host
// header has an unknown name, because another site could make its own name resolve to this host.
func TestCrossOriginRequests(t *testing.T) {
	s := newSite(t, node.Config{})
	for _, methodAndPath := range []string{"GET /v1/status", "POST /v1/call/counter/inc", "GET /livez"} {
		s.expect(403, `/cross-origin`, methodAndPath, "", "Sec-Fetch-Site: cross-site")
		s.expect(403, `/cross-origin`, methodAndPath, "", "Origin: http://evil.example")
		s.expect(421, `/Host header`, methodAndPath, "", "Host: evil.example:7400")
	}
	s.expect(200, `/healthy`, "GET /v1/status", "", "Sec-Fetch-Site: same-origin", "Origin: "+s.url)
	s.expect(200, `/healthy`, "GET /v1/status", "", "Host: localhost:7400")
	s.expect(200, `/\[0\]|nil|null`, "GET /v1/call/counter/get", "")
}

// newSecuredSite returns a single-node test cluster that serves HTTPS and requires users to log in.
func newSecuredSite(t *testing.T) *site { return newSecuredSiteWith(t, &node.Config{}) }

func newSecuredSiteWith(t *testing.T, conf *node.Config) *site {
	dir := t.TempDir()
	conf.KeyFile, conf.Cert, conf.CertKey = filepath.Join(dir, "key"), filepath.Join(dir, "cert.pem"), filepath.Join(dir, "cert-key.pem")
	if err := os.WriteFile(conf.KeyFile, []byte(secure.NewKey().Line()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(writeCertificate(t, *conf, 1))
	s := newSite(t, *conf)
	s.url = "https://" + s.node.Addr()
	// Give the client a TLS session cache, so that it asks the server for session tickets as most
	// real clients do.
	config := &tls.Config{RootCAs: roots, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	s.http.Transport = &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true}
	return s
}

// writeCertificate creates a self-signed certificate with the given serial number. It writes the
// certificate and its private key to the files named in conf, and returns the certificate as PEM.
func writeCertificate(t *testing.T, conf node.Config, serialNumber int64) (cert []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(serialNumber), NotAfter: time.Now().Add(24 * time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	cert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	for file, text := range map[string][]byte{conf.Cert: cert, conf.CertKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded})} {
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return cert
}

// newUserSite creates a user and returns a copy of s whose HTTP requests log in as that user.
func (s *site) newUserSite(name string, permissions ...string) *site {
	s.t.Helper()
	secret, err := s.member.AddUser(s.t.Context(), name, permissions...)
	if err != nil {
		s.t.Fatal(err)
	}
	other := *s
	other.login = &client.Target{User: name, Secret: secret}
	return &other
}

func TestLogins(t *testing.T) {
	s := newSecuredSite(t)
	clear := *s
	clear.url, clear.http = "http://"+s.node.Addr(), &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	clear.expect(200, `ok`, "GET /livez", "")
	clear.expect(403, `/plain HTTP`, "GET /v1/status", "")
	s.expect(200, `ok`, "GET /readyz", "")
	s.expect(401, `/"code":"login"`, "GET /v1/status", "")
	anna, ben := s.newUserSite("anna", "call:counter"), s.newUserSite("ben", "read")
	anna.expect(200, `/\[1\]`, "POST /v1/call/counter/inc", "")
	ben.expect(403, `/"code":"denied",.*ben may not call`, "POST /v1/call/counter/inc", "")
	ben.expect(200, `/\[1\]`, "GET /v1/call/counter/get", "")
	anna.expect(403, `/denied`, "GET /v1/state/kv", "")
	anna.expect(403, `/denied`, "PUT /v1/scripts/a.lua", "object 'a'")
	anna.expect(200, `/"healthy"`, "GET /v1/status", "")
	if _, text := anna.ask("GET /v1/objects", ""); strings.Contains(text, "kv") || !strings.Contains(text, "counter") {
		t.Errorf("what anna may see: %s", text)
	}
	// A session belongs to the user who opened it.
	key := "Idempotency-Key: " + anna.session()
	cecil := s.newUserSite("cecil", "call")
	cecil.expect(403, `/another login`, "POST /v1/call/counter/inc", "", key+".1")
	anna.expect(200, `/\[2\]`, "POST /v1/call/counter/inc", "", key+".1")
	// Permissions are checked separately for each line of a batch.
	if _, text := anna.ask("POST /v1/calls", "[\"kv\",\"set\",\"a\",1]\n[\"counter\",\"inc\"]"); !regexp.MustCompile(`(?s)not_found.*\n.*\[3\]`).MatchString(text) {
		t.Errorf("batch of anna: %s", text)
	}
	wrong := *anna
	wrong.login = &client.Target{User: "anna", Secret: ben.login.Secret}
	wrong.expect(401, `/wrong secret`, "GET /v1/status", "")
}

// A removed user receives nothing more, even on a stream that is already open.
func TestRemovedUser(t *testing.T) {
	s := newSecuredSite(t)
	anna := s.newUserSite("anna", "read")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	next := anna.events(ctx, "/v1/watch/counter")
	next()
	if err := s.member.RemoveUser(t.Context(), "anna"); err != nil {
		t.Fatal(err)
	}
	for {
		if _, data := next(); data == "" {
			break
		}
	}
	if ctx.Err() != nil {
		t.Error("the stream did not end")
	}
	anna.expect(401, `/login`, "GET /v1/status", "")
}

// deadlineCheckingWriter is a ResponseWriter that checks that each write has a deadline.
type deadlineCheckingWriter struct {
	*httptest.ResponseRecorder
	t                *testing.T
	hasWriteDeadline bool
	hadReadDeadline  bool // whether a read deadline was ever set
}

func (d *deadlineCheckingWriter) SetWriteDeadline(by time.Time) error {
	d.hasWriteDeadline = !by.IsZero()
	return nil
}

func (d *deadlineCheckingWriter) SetReadDeadline(by time.Time) error {
	d.hadReadDeadline = d.hadReadDeadline || !by.IsZero()
	return nil
}

func (d *deadlineCheckingWriter) Write(b []byte) (int, error) {
	if !d.hasWriteDeadline || len(b) > sendBytes {
		d.t.Errorf("%d bytes, with a deadline: %v", len(b), d.hasWriteDeadline)
	}
	d.hasWriteDeadline = false
	return d.ResponseRecorder.Write(b)
}

// The server must set a write deadline for every response. Otherwise a client that stops reading
// could block the request's handler forever.
func TestResponsesHaveDeadlines(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/values`, "POST /v1/call/kv/set", `["k","`+strings.Repeat("x", 1<<20)+`"]`)
	server := s.serverOfClient()
	for _, what := range []string{"GET /v1/state/kv/data", "GET /v1/objects", "GET /v1/openapi.json", "GET /v1/nothing", "GET /metrics"} {
		method, path, _ := strings.Cut(what, " ")
		d := &deadlineCheckingWriter{ResponseRecorder: httptest.NewRecorder(), t: t}
		r := httptest.NewRequest(method, path, nil)
		r.Host = "localhost"
		server.http.Handler.ServeHTTP(d, r)
		if d.Body.Len() == 0 || d.Code >= 500 {
			t.Errorf("%s: %d, %d bytes", what, d.Code, d.Body.Len())
		}
	}
}

// The server rejects a request whose body exceeds the size limit, or whose decoded JSON values
// would need too much memory. If the Content-Length is too large, the server must respond without
// waiting for the body. The server must not reserve memory for bytes that a client has announced
// but not sent, or a few idle clients could use up the budget. Oversized headers are rejected too.
func TestBodies(t *testing.T) {
	effort.Long(t)
	s := newSite(t, node.Config{Memory: 512 << 20})
	s.expect(200, `/values`, "POST /v1/call/kv/set", `["k","`+strings.Repeat("x", 3<<20)+`"]`)
	// MultiReader hides the body's size, so the request has no Content-Length.
	oversized := io.MultiReader(strings.NewReader(strings.Repeat(" ", bodyBytesMax+1)))
	if _, _, err := (&bodies{held: node.NewHolder(ownBytesMax)}).read(httptest.NewRecorder(), httptest.NewRequest("POST", "/", oversized)); err == nil {
		t.Error("a body that is too long is taken")
	}
	const sent = 100_000
	held := node.NewHolder(ownBytesMax)
	partial := httptest.NewRequest("POST", "/", io.MultiReader(strings.NewReader(strings.Repeat(" ", sent)), iotest.ErrReader(io.ErrUnexpectedEOF)))
	partial.ContentLength = bodyBytesMax
	// The body's memory stays reserved after the error, because the test does not release it.
	if _, _, err := (&bodies{held: held}).read(httptest.NewRecorder(), partial); err == nil || held.Load() == 0 || held.Load() > 2*sent {
		t.Errorf("%d bytes are reserved after %d were sent: %v", held.Load(), sent, err)
	}
	values := int(s.node.Requests().Limit() / valueBytes)
	s.expect(413, `/send fewer`, "POST /v1/call/kv/set", `["k",[0`+strings.Repeat(",0", values)+`]]`)
	s.expect(200, `/"status":413.*send fewer`, "POST /v1/calls", `["kv","set","k",[0`+strings.Repeat(",0", values)+`]]`)
	s.expect(200, `/values`, "POST /v1/call/kv/set", `["k","\"`+strings.Repeat(",", values)+`"]`)
	conn, err := net.Dial("tcp", s.node.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "POST /v1/calls HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", int64(bodyBytesMax)+1)
	conn.SetReadDeadline(time.Now().Add(patience)) // ignore the error: the read below would fail too
	statusLine, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil || !strings.Contains(statusLine, "413") {
		t.Errorf("%q, %v", statusLine, err)
	}
	var headers bytes.Buffer
	for i := range 2000 {
		fmt.Fprintf(&headers, "X-Head-%d: %s\r\n", i, strings.Repeat("x", 100))
	}
	flood, err := net.Dial("tcp", s.node.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer flood.Close()
	fmt.Fprintf(flood, "GET /livez HTTP/1.1\r\nHost: localhost\r\n%s\r\n", headers.String())
	flood.SetReadDeadline(time.Now().Add(patience)) // ignore the error: the read below would fail too
	if line, err := bufio.NewReader(flood).ReadString('\n'); err == nil && !strings.Contains(line, "431") {
		t.Errorf("flood of heads: %q", line)
	}
}
