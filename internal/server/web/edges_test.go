package web

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/raft"
)

// sendRaw sends bytes over a new connection, and returns a reader for the response.
func (s *site) sendRaw(text string) *bufio.Reader {
	s.t.Helper()
	conn, err := net.Dial("tcp", s.node.Addr())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(patience)) // ignore the error: the write below would fail too
	if _, err := io.WriteString(conn, text); err != nil {
		s.t.Fatal(err)
	}
	return bufio.NewReader(conn)
}

// A malformed request is rejected, never misinterpreted.
func TestMalformedRequests(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/null`, "POST /v1/call/kv/set", `["","empty"]`)
	s.expect(200, `/null`, "POST /v1/call/kv/set", `["x",{"":{"y":1}}]`)
	for _, c := range []struct {
		methodAndPath, body string
		status              int
		want                string
	}{
		{"POST /v1/call/kv/set", "[\"k\",\"a\xffb\"]", 400, `/byte 7 is not UTF-8.*\$bytes`},
		{"POST /v1/call/kv/set", `["k","\ud800"]`, 400, `/not UTF-8`},
		{"POST /v1/calls", "[\"kv\",\"set\",\"k\",\"\xff\"]", 200, `/"status":400.*not UTF-8`},
		{"POST /v1/scripts", "{\"a.lua\":\"object 'a' -- \xff\"}", 400, `/not UTF-8`},
		{"POST /v1/scripts", `{"a.lua":5}`, 400, `/script names to their source`},
		{"POST /v1/call/kv/set", `["k",` + strings.Repeat("[", 5000) + strings.Repeat("]", 5000) + `]`, 400, `/"code":"bad_argument"`},
		{"GET /v1/call/kv/get/k", ``, 200, `/null`}, // the rejected requests stored nothing
		{"GET /v1/call/kv/get/", ``, 200, `/"empty"`},
		{"GET /v1/call/kv/get/%22%22", ``, 200, `/"empty"`},
		{"GET /v1/state/kv/data/x/%22%22/y", ``, 200, `/\[1\]`},
		{"GET /v1/state/kv/data/x//y", ``, 400, `/empty.*%22%22`},
		{"GET /v1/state/kv/data/x/../x", ``, 400, `/%22..%22`},
		{"POST //v1/call/counter/inc", ``, 400, `/empty`},
		{"GET /", ``, 404, `/nothing at`},
		{"OPTIONS /v1/call/counter/inc", ``, 405, `/accepts GET or POST`},
		{"GET /v1/call/counter/get?timeout=%zz", ``, 400, `/malformed query string`},
		{"GET /v1/call/counter/get?timeout=1s;read=stale", ``, 400, `/malformed query string`},
		{"GET /v1/status?color=red", ``, 400, `/unknown option`},
		{"GET /v1/watch?topic=a&topic=b", ``, 400, `/only once`},
		{"GET /v1/members?color=red", ``, 400, `/unknown option`},
		{"GET /metrics?color=red", ``, 400, `/unknown option`},
	} {
		s.expect(c.status, c.want, c.methodAndPath, c.body)
	}
	// Send five requests on one connection without waiting for the responses (pipelining). Each
	// must get its own response, in order, including the two HEAD requests, whose responses have no
	// body.
	responses := s.sendRaw("HEAD /v1/call/counter/get HTTP/1.1\r\nHost: x\r\n\r\nHEAD /v1/watch/counter HTTP/1.1\r\nHost: x\r\n\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n" +
		"POST /v1/call/counter/inc HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\n[5]GET /v1/call/counter/get HTTP/1.1\r\nHost: x\r\n\r\n")
	for i, want := range []string{"", "", "ok", `{"values":[5]`, `{"values":[5]`} {
		method := "GET"
		if want == "" {
			method = "HEAD"
		}
		resp, err := http.ReadResponse(responses, &http.Request{Method: method})
		if err != nil {
			t.Fatal(err)
		}
		if text, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != 200 || !strings.HasPrefix(string(text), want) {
			t.Errorf("answer %d: %d %s, %v", i+1, resp.StatusCode, text, err)
		}
	}
}

// startNodes starts a cluster with one node for each of the given configurations, and waits until
// all nodes are ready.
func startNodes(t *testing.T, confs ...node.Config) (nodes []*node.Node) {
	t.Helper()
	return cluster.Start(t, len(confs), func(i int, own *node.Config) {
		conf := confs[i]
		conf.Name, conf.Addr, conf.Expect, conf.Join = own.Name, own.Addr, own.Expect, own.Join
		*own = conf
	}).Nodes
}

// When the cluster has no leader, every kind of request must fail within the timeout that it
// specifies. There are two exceptions. A watch from a browser's EventSource gets status 200 and is
// told to reconnect later. A stale read needs no leader, so it must succeed.
func TestTimeoutWithoutLeader(t *testing.T) {
	effort.Long(t)
	nodes := startNodes(t, node.Config{}, node.Config{})
	member, err := client.Dial(t.Context(), client.Config{Addrs: []string{nodes[0].Addr()}, Timeout: patience})
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	const source = `local G = object "gauge" function G:init() self.n = 7 end function G.query:get() return self.n end`
	if _, _, err := member.Deploy(t.Context(), []client.Script{{Name: "gauge.lua", Source: source}}); err != nil {
		t.Fatal(err)
	}
	// This read makes sure that the surviving node has applied the deploy.
	if err := member.Use(t.Context(), nodes[0].Addr()); err != nil {
		t.Fatal(err)
	}
	if _, err := member.Query(t.Context(), "gauge", "get"); err != nil {
		t.Fatal(err)
	}
	nodes[1].Kill()
	server := OfNode(nodes[0], nil)
	t.Cleanup(server.Close)
	for _, c := range []struct{ methodAndPath, body string }{
		{"POST /v1/call/counter/inc", `[1]`}, {"POST /v1/call/counter/inc", `{"by":1}`}, {"POST /v1/calls", `["counter","inc"]`},
		{"GET /v1/state/counter", ``}, {"GET /v1/watch/counter", ``}, {"GET /v1/watch/counter", `events`}, {"GET /v1/watch", `topic`},
		{"GET /v1/objects", ``}, {"GET /v1/openapi.json", ``},
		{"POST /v1/session", ``}, {"PUT /v1/scripts/a.lua", `object "a"`}, {"DELETE /v1/objects/a", ``},
	} {
		method, path, _ := strings.Cut(c.methodAndPath, " ")
		path += "?timeout=300ms"
		if c.body == "topic" {
			path += "&topic=x"
		}
		// This context expires just before the server's default timeout would. If it does expire,
		// the server has ignored the request's timeout of 300 ms.
		ctx, cancel := context.WithTimeout(t.Context(), client.DefaultTimeout*9/10)
		r := httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(c.body))
		// For a GET, the table's "body" column only names a variant of the request ("events" or
		// "topic"), so send no body.
		if method == "GET" {
			r.Body, r.ContentLength = http.NoBody, 0
		}
		r.Host = "localhost"
		w := httptest.NewRecorder()
		want := `^50[34] `
		if c.body == "events" {
			r.Header.Set("Accept", "text/event-stream")
			want = "^200 retry: 1000\n$"
		}
		server.http.Handler.ServeHTTP(w, r)
		if got := fmt.Sprint(w.Code, " ", w.Body); !regexp.MustCompile(want).MatchString(got) || ctx.Err() != nil {
			t.Errorf("%s: %s, %v", c.methodAndPath, got, ctx.Err())
		}
		cancel()
	}
	for _, path := range []string{"/v1/call/gauge/get", "/v1/state/gauge/n"} {
		w := httptest.NewRecorder()
		server.http.Handler.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost"+path+"?read=stale", nil))
		if w.Code != http.StatusOK {
			t.Errorf("a stale read of %s: %d %s", path, w.Code, w.Body)
		}
	}
}

// The server limits the memory for responses that clients have not yet read. At that limit, it must
// replace a large response with an error that says whether the call took effect. Small responses
// must still be sent.
func TestUnreadResponses(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/values`, "POST /v1/call/kv/set", `["k","`+strings.Repeat("x", 2*largeBytes)+`"]`)
	server := s.serverOfClient()
	server.answers.held.Store(ownBytesMax)
	for _, c := range []struct{ what, body, want string }{
		{"GET /v1/call/kv/get/k", ``, `"status":503,"code":"overloaded"`},
		{"GET /v1/state/kv/data", ``, `"status":503,"code":"overloaded"`},
		{"GET /v1/watch/kv/data", ``, `"status":503,"code":"overloaded"`},
		{"POST /v1/calls", "[\"kv\",\"get\",\"k\"]\n[\"kv\",\"len\"]", `"status":503,"code":"overloaded"`},
		{"POST /v1/calls", "[\"kv\",\"get\",\"k\"]\n[\"kv\",\"len\"]", `{"values":[1]`},
		{"POST /v1/call/kv/set", `["k",1]`, `"happened":true`},
		{"GET /v1/call/kv/get/k", ``, `{"values":[1]`},
	} {
		method, path, _ := strings.Cut(c.what, " ")
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		r := httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(c.body))
		r.Host = "localhost"
		w := httptest.NewRecorder()
		server.http.Handler.ServeHTTP(w, r)
		cancel()
		if !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s %s: %d %.300s, want %s", c.what, c.body, w.Code, w.Body, c.want)
		}
	}
	if held := server.answers.held.Load(); held != ownBytesMax {
		t.Errorf("%d bytes are held after the answers", held-ownBytesMax)
	}
}

// disconnectingWriter is a ResponseWriter that simulates a client that disconnects as soon as it
// receives the first bytes of the response.
type disconnectingWriter struct {
	*httptest.ResponseRecorder
	disconnect func()
}

func (l disconnectingWriter) Write(b []byte) (int, error) { l.disconnect(); return len(b), nil }

// Calls keep running after their client has disconnected. The server must include them in its count
// of calls in flight until they finish.
func TestDisconnectedClients(t *testing.T) {
	effort.Long(t)
	s := newSite(t, node.Config{})
	s.expect(200, `/report`, "PUT /v1/scripts/spin.lua", "local S = object 'spin'\nfunction S.query:loop() while true do end end")
	s.expect(200, `/values`, "POST /v1/call/kv/set", `["k","`+strings.Repeat("x", chunkBytes)+`"]`)
	server := s.serverOfClient()
	ctx, disconnect := context.WithCancel(t.Context())
	r := httptest.NewRequestWithContext(ctx, "POST", "/v1/calls", strings.NewReader("[\"kv\",\"get\",\"k\"]\n"+strings.Repeat("[\"spin\",\"loop\"]\n", 20)))
	r.Host = "localhost"
	server.http.Handler.ServeHTTP(disconnectingWriter{httptest.NewRecorder(), disconnect}, r)
	if n := server.calls.Load(); n < 20 {
		t.Errorf("%d calls count, 20 go on", n)
	}
	// Send a call with the context that is now cancelled, but keep reading the response. This is
	// what happens when the server shuts down during a request. The response must say that the
	// call's outcome is unknown.
	w := httptest.NewRecorder()
	r = httptest.NewRequestWithContext(ctx, "POST", "/v1/call/counter/inc", nil)
	r.Host = "localhost"
	server.http.Handler.ServeHTTP(w, r)
	if !strings.Contains(w.Body.String(), `"code":"timeout"`) || !strings.Contains(w.Body.String(), `"happened":null`) {
		t.Errorf("a call that nobody waits for: %s", w.Body)
	}
	for deadline := time.Now().Add(patience); server.calls.Load() > 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d calls still count", server.calls.Load())
		}
	}
}

// The server must set a read deadline for a request's body, even on a route that ignores the body.
// Otherwise a body that never arrives could delay the response forever.
func TestStalledRequestBodies(t *testing.T) {
	s := newSite(t, node.Config{})
	for _, methodAndPath := range []string{"GET /livez", "POST /v1/nothing", "POST /v1/session", "POST /v1/call/counter/inc"} {
		method, path, _ := strings.Cut(methodAndPath, " ")
		d := &deadlineCheckingWriter{ResponseRecorder: httptest.NewRecorder(), t: t}
		r := httptest.NewRequest(method, path, strings.NewReader("{}"))
		r.Host = "localhost"
		s.serverOfClient().http.Handler.ServeHTTP(d, r)
		if !d.hadReadDeadline {
			t.Errorf("%s: its body may take for ever", methodAndPath)
		}
	}
}

// The server must handle hundreds of concurrent HTTP/2 requests. Neither clients that disconnect
// nor watches that fail may leak goroutines.
func TestHTTP2(t *testing.T) {
	effort.Long(t)
	s := newSecuredSite(t).newUserSite("anna", "call")
	// Keep the client below the server's limit on unauthenticated HTTP/2 connections.
	// TestBurstOfConnections covers a client that exceeds that limit.
	s.http.Transport.(*http.Transport).MaxConnsPerHost = 16
	s.expect(200, `/values`, "POST /v1/call/counter/set", `[0]`)
	before := runtime.NumGoroutine()
	const streams = 300 // more streams than one connection may have open at a time
	ctx, cancel := context.WithCancel(t.Context())
	started, ended := make(chan error, streams), make(chan struct{}, streams)
	for i := range streams {
		go func() {
			defer func() { ended <- struct{}{} }()
			what, body := "POST /v1/call/counter/inc", "[1]"
			if i < 100 {
				what, body = "GET /v1/watch/counter", ""
			}
			method, path, _ := strings.Cut(what, " ")
			r, _ := http.NewRequestWithContext(ctx, method, s.url+path, strings.NewReader(body))
			r.SetBasicAuth(s.login.User, s.login.Secret)
			resp, err := s.http.Do(r)
			if err == nil && (resp.StatusCode != 200 || resp.ProtoMajor != 2) {
				err = fmt.Errorf("%s: %s %s", what, resp.Proto, resp.Status)
			}
			started <- err
			if err == nil {
				io.Copy(io.Discard, resp.Body) // returns when ctx is cancelled
				resp.Body.Close()
			}
		}()
	}
	for range streams {
		if err := <-started; err != nil {
			t.Error(err)
		}
	}
	s.expect(200, `/\[200\]`, "GET /v1/call/counter/get", "")
	for range 50 {
		s.expect(404, `/no object`, "GET /v1/watch/nope", "")
	}
	cancel()
	for range streams {
		<-ended
	}
	for by := time.Now().Add(patience); runtime.NumGoroutine() > before+20; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(by) {
			t.Fatalf("%d goroutines, %d before", runtime.NumGoroutine(), before)
		}
	}
}

// A client may open many connections before it authenticates on any of them, as Go's HTTP client
// does when many requests start together. The server must keep all of them open. It allows only 64
// unauthenticated HTTP/2 connections, so the remaining connections must fall back to HTTP/1.1.
func TestBurstOfConnections(t *testing.T) {
	effort.Long(t)
	s := newSecuredSite(t).newUserSite("anna", "call")
	var conns []*http.ClientConn
	for range 80 {
		conn, err := s.http.Transport.(*http.Transport).NewClientConn(t.Context(), "https", s.node.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	byVersion := map[int]int{}
	// Use the newest connections first. They are the HTTP/1.1 connections, which the server closes
	// if their first request does not arrive soon enough (see headTimeout).
	for i, conn := range slices.Backward(conns) {
		r, _ := http.NewRequestWithContext(t.Context(), "GET", s.url+"/v1/call/counter/get", nil)
		r.SetBasicAuth(s.login.User, s.login.Secret)
		resp, err := conn.RoundTrip(r)
		if err != nil || resp.StatusCode != 200 {
			t.Fatalf("connection %d: %v, %v", i, resp, err)
		}
		resp.Body.Close()
		byVersion[resp.ProtoMajor]++
	}
	if byVersion[2] != 64 {
		t.Errorf("connections by version of HTTP: %v", byVersion)
	}
}

// The server keeps only a few unauthenticated HTTP/2 connections open, because each of them can
// have many requests in flight.
func TestUnauthenticatedHTTP2(t *testing.T) {
	effort.Long(t)
	s := newSecuredSite(t).newUserSite("anna", "call")
	config := s.http.Transport.(*http.Transport).TLSClientConfig.Clone()
	config.NextProtos = []string{"h2"}
	// Open an authenticated connection first. The server must not close it to make room for the
	// others.
	s.expect(200, `/values`, "GET /v1/call/counter/get", "")
	var first *tls.Conn
	for range 80 {
		conn, err := tls.Dial("tcp", s.node.Addr(), config)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		// Send the HTTP/2 connection preface, but no request. A write error is harmless, because
		// the server is expected to close some of these connections.
		fmt.Fprint(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00")
		if first == nil {
			first = conn
		}
	}
	first.SetReadDeadline(time.Now().Add(patience)) // ignore the error: the read below would fail too
	if _, err := io.Copy(io.Discard, first); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the first of many strangers keeps its place")
	}
	known := false
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { known = c.Reused }})
	answer := s.request(ctx, "GET /v1/call/counter/get", "")
	answer.Body.Close()
	if !known || answer.StatusCode != 200 {
		t.Errorf("who is known has lost the connection: reused %v, %s", known, answer.Status)
	}
}

// An overloaded node immediately rejects every request that needs the cluster, and
// reports that the request had no effect.
func TestOverload(t *testing.T) {
	s := newSite(t, node.Config{})
	server := s.serverOfClient()
	serve := func(methodAndPath, body string) *httptest.ResponseRecorder {
		method, path, _ := strings.Cut(methodAndPath, " ")
		r := httptest.NewRequest(method, path, strings.NewReader(body))
		r.Host = "localhost"
		w := httptest.NewRecorder()
		server.http.Handler.ServeHTTP(w, r)
		return w
	}
	server.calls.Store(2 * callsMax)
	for _, methodAndPath := range []string{"POST /v1/call/counter/inc", "POST /v1/calls", "GET /v1/call/counter/get", "GET /v1/state/counter", "POST /v1/session"} {
		body := ""
		if methodAndPath == "POST /v1/calls" {
			body = `["counter","inc"]`
		}
		if w := serve(methodAndPath, body); w.Code != 503 || w.Header().Get("Retry-After") == "" || !strings.Contains(w.Body.String(), `"code":"overloaded"`) || !strings.Contains(w.Body.String(), `"happened":false`) {
			t.Errorf("%s: %d %v %s", methodAndPath, w.Code, w.Header(), w.Body)
		}
	}
	if n := server.calls.Load(); n != 2*callsMax {
		t.Errorf("%d calls count after those that were refused", n-2*callsMax)
	}
	server.calls.Store(0)
	if w := serve("GET /v1/call/counter/get", ""); !strings.Contains(w.Body.String(), `"values":[0]`) {
		t.Errorf("afterwards: %d %s", w.Code, w.Body)
	}
}

// Node.js lists HTTP/1.1 first, and needs it to leave a frozen node behind a load balancer.
func TestClientChoosesTheVersionOfHTTP(t *testing.T) {
	s := newSecuredSiteWith(t, &node.Config{})
	for _, offered := range [][]string{{"http/1.1", "h2"}, {"h2", "http/1.1"}, {"h2"}, {"http/1.1"}} {
		conn, err := tls.Dial("tcp", s.node.Addr(), &tls.Config{InsecureSkipVerify: true, NextProtos: offered})
		if err != nil {
			t.Fatal(err)
		}
		if got := conn.ConnectionState().NegotiatedProtocol; got != offered[0] {
			t.Errorf("a client that offers %q got %q", offered, got)
		}
		conn.Close()
	}
}

// When the TLS certificate is renewed on disk, the server must use the new one without a restart.
// If the private key's file is then deleted, the server must keep using the certificate that it has
// loaded.
func TestRenewedCertificate(t *testing.T) {
	effort.Long(t)
	conf := node.Config{}
	s := newSecuredSiteWith(t, &conf)
	servedSerial := func() string {
		// Skip verification, because the test only reads the certificate's serial number. Offer
		// only http/1.0 in the TLS handshake, as "curl -0" does, to check that the server accepts
		// that too.
		conn, err := tls.Dial("tcp", s.node.Addr(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"http/1.0"}})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	before := servedSerial()
	writeCertificate(t, conf, 2)
	for deadline := time.Now().Add(patience); servedSerial() == before; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the old certificate is still shown")
		}
	}
	if err := os.Remove(conf.CertKey); err != nil {
		t.Fatal(err)
	}
	if got := servedSerial(); got != "2" {
		t.Errorf("certificate %s is shown", got)
	}
}

// A node with active watches is partitioned for so long that it needs a snapshot to catch up. The
// watchers reconnect as browsers do. The topic watcher must receive each event once, and the path
// watcher must end with the current value.
func TestWatchAndSnapshot(t *testing.T) {
	effort.Long(t)
	var partitioned atomic.Bool
	compacting := node.Config{SnapshotEntries: 10}
	nodes := startNodes(t, compacting, compacting, node.Config{Link: func(raft.ID) bool { return !partitioned.Load() }})
	cl, err := client.Dial(t.Context(), client.Config{Addrs: []string{nodes[0].Addr(), nodes[1].Addr()}, Timeout: patience})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close() })               // Close always returns nil
	go OfNode(nodes[2], nil).Serve(nodes[2].Web()) // Serve returns when the node stops
	s := &site{t: t, node: nodes[2], member: cl, url: "http://" + nodes[2].Addr(), http: &http.Client{}}
	s.deploy("kv", "lock")

	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	pathWatch, topicWatch := s.events(ctx, "/v1/watch/kv/data/n"), s.events(ctx, "/v1/watch?topic=acquired")
	pathWatch()
	partitioned.Store(true)
	text, calls := strings.Repeat("x", 1<<20), 0
	// partitionedStatus returns the index of the partitioned node's latest snapshot. It also
	// reports whether that node needs a snapshot, because the other nodes have compacted log
	// entries that it lacks.
	partitionedStatus := func() (snapshotIndex uint64, needsSnapshot bool) {
		status, err := cl.Status(ctx)
		if err != nil {
			t.Fatal(err)
		}
		needsSnapshot = true
		for _, n := range status.Nodes[:2] {
			needsSnapshot = needsSnapshot && n.LogFirst > status.Nodes[2].Commit+1
		}
		return status.Nodes[2].SnapshotIndex, needsSnapshot
	}
	for needsSnapshot := false; !needsSnapshot; _, needsSnapshot = partitionedStatus() {
		calls++
		for _, c := range [][]any{{"kv", "set", "text", text}, {"kv", "set", "n", calls}, {"lock", "try_acquire", fmt.Sprint("door", calls), "anna", 60}} {
			if _, err := cl.Call(ctx, c[0].(string), c[1].(string), c[2:]...); err != nil {
				t.Fatal(err)
			}
		}
	}
	partitioned.Store(false)
	for snapshotIndex := uint64(0); snapshotIndex == 0; snapshotIndex, _ = partitionedStatus() {
		time.Sleep(node.TickInterval)
	}

	nextWithReconnect := func(next *func() (string, string), path string) (data string) {
		id, data := (*next)()
		for data == "" {
			if ctx.Err() != nil {
				t.Fatal("it does not go on")
			}
			*next = s.events(ctx, path, "Last-Event-ID: "+id)
			id, data = (*next)()
		}
		return data
	}
	for end := fmt.Sprintf(`"value":%d}`, calls); !strings.Contains(nextWithReconnect(&pathWatch, "/v1/watch/kv/data/n"), end); {
	}
	for door := 1; door <= calls; {
		for _, e := range regexp.MustCompile(`"door\d+"`).FindAllString(nextWithReconnect(&topicWatch, "/v1/watch?topic=acquired"), -1) {
			if e != fmt.Sprintf(`"door%d"`, door) {
				t.Fatalf("%s, want door %d", e, door)
			}
			door++
		}
	}
}

// Most tests give their server a longer timeout, and so never use the default.
func TestDefaultTimeout(t *testing.T) {
	o, err := optionsOf(httptest.NewRequest("POST", "/v1/call/counter/inc", nil))
	if err != nil {
		t.Fatal(err)
	}
	if o.timeout != client.DefaultTimeout {
		t.Errorf("got the timeout %v, want %v", o.timeout, client.DefaultTimeout)
	}
}
