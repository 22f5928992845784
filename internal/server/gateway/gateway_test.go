package gateway

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var patience = wiretest.Patience

const board = `local Board = object "board"
local function me() return select(2, caller()) end
function Board.replicated:take() return me() end
function Board.query:mine() return me() end`

// A site is a gateway in front of a cluster of one node.
type site struct {
	t       *testing.T
	url     string
	http    *http.Client
	node    *node.Node
	client  *client.Client
	log     lockedBuffer
	stop    context.CancelFunc
	stopped chan error
}

type lockedBuffer struct {
	sync.Mutex
	bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.Lock()
	defer b.Unlock()
	return b.Buffer.Write(p)
}

func (b *lockedBuffer) String() string {
	b.Lock()
	defer b.Unlock()
	return b.Buffer.String()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func startNode(t *testing.T, addr string) *node.Node {
	return cluster.StartNode(t, node.Config{Name: "n1", Addr: addr, Expect: 1})
}

// newSite starts a gateway for the audience "notes".
func newSite(t *testing.T, conf Config) *site {
	s := &site{t: t, node: startNode(t, wiretest.Addrs(t, 1)[0]), stopped: make(chan error, 1), http: &http.Client{Transport: new(http.Transport)}}
	t.Cleanup(s.http.CloseIdleConnections)
	c := must(client.Dial(t.Context(), client.Config{Addrs: []string{s.node.Addr()}, Timeout: patience}))
	t.Cleanup(func() { c.Close() })
	s.client = c
	s.deploy(board)
	conf.Audience = "notes"
	conf.Log = slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	if conf.Claim == "" {
		conf.Prefix, conf.Claim = "visitor:", "sub"
	}
	g, err := New(t.Context(), conf)
	if err != nil {
		t.Fatal(err)
	}
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	ctx, stop := context.WithCancel(t.Context())
	s.url, s.stop = "http://"+l.Addr().String(), stop
	go func() { s.stopped <- g.Serve(ctx, l, c) }()
	return s
}

func (s *site) deploy(source string) {
	s.t.Helper()
	if _, _, err := s.client.Deploy(s.t.Context(), []client.Script{{Name: "board.lua", Source: source}}); err != nil {
		s.t.Fatal(err)
	}
}

// request sends a request such as "GET /livez", with headers of the form "Name: value".
func (s *site) request(methodAndPath, body string, headers ...string) *http.Response {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	s.t.Cleanup(cancel)
	method, path, _ := strings.Cut(methodAndPath, " ")
	r := must(http.NewRequestWithContext(ctx, method, s.url+path, strings.NewReader(body)))
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Add(name, value)
	}
	r.Host = "notes.example.com"
	response, err := s.http.Do(r)
	if err != nil {
		s.t.Fatalf("%s: %v", methodAndPath, err)
	}
	return response
}

// expect checks a response's status, and that its body matches a regular expression.
func (s *site) expect(status int, pattern, methodAndPath, body string, headers ...string) http.Header {
	s.t.Helper()
	response := s.request(methodAndPath, body, headers...)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != status || !regexp.MustCompile(pattern).Match(text) {
		s.t.Errorf("%s: got %d %s (%v), want %d %s", methodAndPath, response.StatusCode, text, err, status, pattern)
	}
	return response.Header
}

// await repeats a request until it gets a status.
func (s *site) await(status int, methodAndPath string, headers ...string) {
	s.t.Helper()
	for by := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		response := s.request(methodAndPath, "", headers...)
		response.Body.Close()
		if response.StatusCode == status {
			return
		}
		if time.Now().After(by) {
			s.t.Fatalf("%s: got %d, want %d", methodAndPath, response.StatusCode, status)
		}
	}
}

const mine, take = "GET /syncsh/v1/call/board/mine", "POST /syncsh/v1/call/board/take"

// newSecretSite returns a site that accepts the tokens of as.
func newSecretSite(t *testing.T, conf Config) *site {
	t.Parallel()
	conf.SecretFile = writeFile(t, filepath.Join(t.TempDir(), "secret"), secret+"\n")
	return newSite(t, conf)
}

func writeFile(t *testing.T, name, text string) string {
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	return name
}

// Whatever a visitor sends, the request acts for the token's subject or fails. It reaches only objects,
// although the gateway has full access here.
func TestVisitorsStayThemselves(t *testing.T) {
	s := newSecretSite(t, Config{})
	eve := as("eve", time.Hour)
	const isEve = `^{"values":\["visitor:eve"\]`
	s.expect(200, isEve, take, "", eve)
	s.expect(200, isEve, take, "", eve, "Syncsh-As: visitor:ann", `Syncsh-As: %proxy "visitor:ann"`)
	s.expect(400, `has replaced`, take+"?acting=true", "", eve, "Syncsh-As: visitor:ann")
	s.expect(403, `meant for the user 'visitor:ann'`, take+"?acting=true", "", eve, "Syncsh-As: visitor:ann", "If-Acting-For: visitor:ann")
	s.expect(200, `meant for the user 'visitor:ann'`, "POST /syncsh/v1/calls", `[{"as":"visitor:ann"},"board","take"]`, eve)
	s.expect(200, `may only use objects`, "POST /syncsh/v1/calls", `{"drop":"board"}`, eve)
	for _, route := range []string{"POST /syncsh/v1/exec", "GET /syncsh/v1/status", "GET /syncsh/metrics", "DELETE /syncsh/v1/objects/board"} {
		s.expect(403, `may only use objects`, route, "", eve)
	}
	s.expect(404, ``, "GET /v1/call/board/mine", "", eve)
	s.expect(200, regexp.QuoteMeta(`["visitor:a%6En\" "]`), mine, "", as(`a%6En" `, time.Hour))

	opened := must(io.ReadAll(s.request("POST /syncsh/v1/session", "", as("ann", time.Hour)).Body))
	session := regexp.MustCompile(`\d+`).Find(opened)
	s.expect(409, `belongs to another`, take, "", eve, "Idempotency-Key: "+string(session)+".1")
}

// openStream opens a live query, and returns its lease and a channel that receives the time of its end.
func (s *site) openStream(authorization string) (seconds, renew string, ended <-chan time.Time) {
	s.t.Helper()
	response := s.request("GET /syncsh/v1/live/board/mine", "", authorization)
	seconds, id, _ := strings.Cut(response.Header.Get("Syncsh-Lease"), " ")
	if response.StatusCode != http.StatusOK {
		s.t.Fatalf("the stream got %s", response.Status)
	}
	end := make(chan time.Time, 1)
	go func() {
		if _, err := io.Copy(io.Discard, response.Body); err != nil {
			close(end)
			return
		}
		end <- time.Now()
	}()
	return seconds, "POST /syncsh/v1/sync/" + id + "?index=0", end
}

// A stream lasts as long as the token that has opened or last renewed it.
func TestStreamEndsWithItsToken(t *testing.T) {
	effort.Long(t)
	s := newSecretSite(t, Config{})
	const life = 6 * time.Second
	expiry := time.Now().Add(life).Truncate(time.Second)
	token := as("ann", life)
	_, _, left := s.openStream(token)
	_, renewKept, kept := s.openStream(token)
	_, renewStolen, stolen := s.openStream(token)

	lease := s.expect(204, "", renewKept, "", as("ann", time.Hour)).Get("Syncsh-Lease")
	if !regexp.MustCompile(`^35\d\d `).MatchString(lease) {
		t.Errorf("got the lease %q, want about an hour", lease)
	}
	s.expect(404, "no such stream", renewStolen, "", as("eve", time.Hour))
	for _, ended := range []<-chan time.Time{left, stolen} {
		if at := <-ended; at.Before(expiry) {
			t.Errorf("a stream ended at %v, want %v", at, expiry)
		}
	}
	s.expect(401, "has expired", renewKept, "", token)
	select {
	case <-kept:
		t.Error("the renewed stream has ended with its first token")
	case <-time.After(time.Second):
	}
}

// A gateway that is stopping ends its streams at once, and completes a call that has begun.
func TestDrain(t *testing.T) {
	s := newSecretSite(t, Config{})
	ann := as("ann", time.Hour)
	_, _, ended := s.openStream(ann)
	conn := must(net.Dial("tcp", strings.TrimPrefix(s.url, "http://")))
	defer conn.Close()
	io.WriteString(conn, take+" HTTP/1.1\r\nHost: notes\r\nExpect: 100-continue\r\nContent-Length: 2\r\n"+ann+"\r\n\r\n")
	responses := bufio.NewReader(conn)
	must(http.ReadResponse(responses, nil)) // the handler is waiting for the body

	s.stop()
	if (<-ended).IsZero() {
		t.Error("the stream did not end cleanly")
	}
	io.WriteString(conn, "[]")
	if response := must(http.ReadResponse(responses, nil)); response.StatusCode != http.StatusOK {
		t.Errorf("the call got %s", response.Status)
	}
	if err := <-s.stopped; err != nil {
		t.Error(err)
	}
}

// Without its cluster a gateway is alive, but not ready. It stops if another cluster takes the address.
func TestProbes(t *testing.T) {
	effort.Long(t)
	s := newSecretSite(t, Config{})
	for _, probe := range []string{"/livez", "/readyz", "/syncsh/readyz"} {
		s.expect(200, "^ok\n$", "GET "+probe, "")
	}
	s.node.Kill()
	s.await(503, "GET /readyz")
	s.expect(200, "^ok\n$", "GET /livez", "")
	startNode(t, s.node.Addr())
	select {
	case err := <-s.stopped:
		if !errors.Is(err, client.ErrOtherCluster) {
			t.Errorf("got %v, want %v", err, client.ErrOtherCluster)
		}
	case <-time.After(patience):
		t.Error("the gateway keeps running")
	}
}

func TestOtherOrigins(t *testing.T) {
	const app, allowed = "https://app.example.com", "Access-Control-Allow-Origin"
	s := newSecretSite(t, Config{Origins: []string{app}})
	closed := newSite(t, Config{SecretFile: writeFile(t, filepath.Join(t.TempDir(), "secret"), secret)})
	for _, c := range []struct {
		site         *site
		origin, want string
	}{{s, app, app}, {s, "https://other.example.com", ""}, {closed, app, ""}} {
		preflight := c.site.request("OPTIONS /syncsh/v1/calls", "", "Origin: "+c.origin,
			"Access-Control-Request-Method: POST", "Access-Control-Request-Headers: authorization,idempotency-key,prefer")
		preflight.Body.Close()
		if got := preflight.Header.Get(allowed); got != c.want {
			t.Errorf("%s: got %s %q, want %q", c.origin, allowed, got, c.want)
		}
	}
	s.expect(200, "visitor:ann", take, "", as("ann", time.Hour), "Origin: "+app, "Sec-Fetch-Site: cross-site")
	if header := s.expect(401, `"login"`, take, "", "Origin: "+app); header.Get(allowed) != app {
		t.Errorf("the page can't read the error, whose headers are %v", header)
	}
}

func TestFiles(t *testing.T) {
	dir := t.TempDir()
	public := filepath.Join(dir, "public")
	for _, name := range []string{"index.html", "style.css", "help/index.html", "images/a.svg", ".env", ".git/config", ".well-known/a.txt", "../private"} {
		writeFile(t, filepath.Join(public, name), "this is "+name)
	}
	if err := os.Symlink("../private", filepath.Join(public, "link")); err != nil {
		t.Fatal(err)
	}
	s := newSecretSite(t, Config{Files: public})
	for path, want := range map[string]string{"/": "index.html", "/help": "help/index.html", "/.well-known/a.txt": ".well-known/a.txt"} {
		s.expect(200, "^this is "+want+"$", "GET "+path, "")
	}
	if kind := s.expect(200, "style.css", "GET /style.css", "").Get("Content-Type"); !strings.HasPrefix(kind, "text/css") {
		t.Errorf("a style sheet has the type %q", kind)
	}
	for _, path := range []string{"/images/", "/.env", "/.git/config", "/link", "/../private", "/%2e%2e/private", "/missing.js"} {
		s.expect(404, "not found", "GET "+path, "")
	}
	for _, route := range []string{"/callback?code=1", "/notes/7/"} {
		s.expect(200, "^this is index.html$", "GET "+route, "", "Accept: text/html")
	}
	s.expect(405, "", "POST /", "")
}

// A cache may store only files, and must validate those.
func TestOnlyFilesMayBeStored(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "help", indexFile), "help")
	s := newSecretSite(t, Config{Files: dir, Origins: []string{"*"}})
	s.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	expect := func(want string, status int, route string, headers ...string) {
		if got := s.expect(status, "", route, "", headers...).Get("Cache-Control"); got != want {
			t.Errorf("%d for %s: got Cache-Control %q, want %s", status, route, got, want)
		}
	}
	expect("no-store", 200, mine, as("ann", time.Hour))
	expect("no-store", 401, mine, as("ann", -time.Hour))
	expect("no-store", 401, mine)
	expect("no-store", 204, "OPTIONS /syncsh/v1/calls", "Origin: https://app.example.com", "Access-Control-Request-Method: POST")
	expect("no-store", 200, "GET /readyz")
	expect("no-store", 404, "GET /missing")
	expect("no-store", 302, "GET /help")
	expect("no-store", 405, "POST /help/")
	expect("no-store", 412, "GET /help/", `If-Match: "other"`)
	expect("no-store", 416, "GET /help/", "Range: bytes=99-")
	expect("no-cache", 200, "GET /help/")
	expect("no-cache", 206, "GET /help/", "Range: bytes=1-")
	expect("no-cache", 304, "GET /help/", "If-None-Match: *")
}

// The gateway speaks HTTP/2 with its certificate, if the client prefers that, and adopts one that was changed.
func TestCertificate(t *testing.T) {
	source := httptest.NewTLSServer(nil)
	source.Close()
	cert, dir := source.TLS.Certificates[0], t.TempDir()
	certText := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}))
	keyText := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(cert.PrivateKey))}))
	certFile := writeFile(t, filepath.Join(dir, "cert.pem"), certText)
	s := newSecretSite(t, Config{Cert: certFile, CertKey: writeFile(t, filepath.Join(dir, "key.pem"), keyText), reloadPeriod: 10 * time.Millisecond})
	roots := x509.NewCertPool()
	roots.AddCert(source.Certificate())
	s.url = strings.Replace(s.url, "http", "https", 1)
	s.http.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true, DisableKeepAlives: true}

	conn := must(tls.Dial("tcp", strings.TrimPrefix(s.url, "https://"), &tls.Config{RootCAs: roots, NextProtos: []string{"http/1.1", "h2"}}))
	defer conn.Close()
	if got := conn.ConnectionState().NegotiatedProtocol; got != "http/1.1" {
		t.Errorf("a client that prefers http/1.1 got %q", got)
	}

	writeFile(t, certFile, certText+certText) // a chain of two
	for by := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		response := s.request(mine, "", as("ann", time.Hour))
		response.Body.Close()
		if response.ProtoMajor != 2 || response.StatusCode != http.StatusOK || time.Now().After(by) {
			t.Fatalf("got %s %s with %d certificates, want HTTP/2 200 with 2", response.Proto, response.Status, len(response.TLS.PeerCertificates))
		}
		if len(response.TLS.PeerCertificates) == 2 {
			return
		}
	}
}
