package e2e

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/luafsm"
)

// release04 is the commit of release 0.4, which introduced the header Syncsh-As.
const release04 = "7220cca4"

const guestbookScript = `local Book = object "book"
function Book.replicated:sign() emit("signed") return (select(2, caller())) end
function Book.query:me() return (select(2, caller())) end
`

// An application's server was written for release 0.4. It uses plain HTTP without a proxy or a generated
// client, and sends the current user's name with every request. It must work before and after an upgrade.
func TestApplicationServerOfRelease04(t *testing.T) {
	c := newCluster(t, 1)
	node := c.nodes[0]
	node.Binary = releasedBinary(t, release04)
	c.cli, c.key = node.Binary, filepath.Join(c.dir, "cluster.key")
	c.syncsh("keygen", c.key)
	cert, private, script := filepath.Join(c.dir, "cert.pem"), filepath.Join(c.dir, "private.pem"), filepath.Join(c.dir, "book.lua")
	writeCertificate(t, cert, private)
	if err := os.WriteFile(script, []byte(guestbookScript), 0o600); err != nil {
		t.Fatal(err)
	}
	node.Args = append(node.Args, "--key-file", c.key, "--cert", cert, "--cert-key", private)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.syncsh("deploy", script, "-c", c.connect())
	app := newPlainApp(t, c.syncsh("user", "add", "app", "call:book.*", "as:shop:*", "-c", c.connect()), cert)

	t.Run("before", app.run)
	node.Stop(t)
	node.Binary, c.cli = binary, ""
	node.start(t)
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.await("the new machine version", func() bool { return c.status().Machine == luafsm.MachineVersion })
	t.Run("after", app.run)
}

// A plainApp is an application's server that sends its own HTTP requests.
type plainApp struct {
	base   string // the node's URL, with the login
	client *http.Client
}

// newPlainApp takes a login as "syncsh user add" prints it, and the file with the node's certificate.
func newPlainApp(t *testing.T, login, certFile string) *plainApp {
	base, err := url.Parse(login)
	if err != nil {
		t.Fatal(err)
	}
	base.Scheme = "https"
	cert, err := os.ReadFile(certFile)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(cert)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	return &plainApp{base: base.String(), client: &http.Client{Transport: transport, Timeout: patience}}
}

func (a *plainApp) run(t *testing.T) {
	t.Run("one session for two users", func(t *testing.T) {
		session := awaitMatch(t, a.send(t, "shop:ann", "POST /v1/session").Body, `"session": ?(\d+)`)
		for i, user := range []string{"shop:ann", "shop:bob"} {
			key := fmt.Sprintf("Idempotency-Key: %s.%d", session, i+1)
			awaitMatch(t, a.send(t, user, "POST /v1/call/book/sign", key).Body, `"values":\["`+user+`"\]`)
		}
	})
	t.Run("signals on its own topic", func(t *testing.T) {
		signals := a.send(t, "shop:ann", "GET /v1/watch?topic=signed", "Prefer: signals")
		a.send(t, "shop:bob", "POST /v1/call/book/sign")
		awaitMatch(t, signals.Body, `"topic":"signed"`)
	})
	t.Run("one stream for two users", func(t *testing.T) {
		stream := a.send(t, "shop:ann", "GET /v1/stream")
		if lease := stream.Header.Get("Syncsh-Lease"); lease != "" {
			t.Errorf("the stream has the lease %q, which this program does not renew", lease)
		}
		events := bufio.NewReader(stream.Body)
		id := awaitMatch(t, events, `"stream":"([^"]+)"`)
		for i, user := range []string{"shop:ann", "shop:bob"} {
			a.send(t, user, fmt.Sprintf("POST /v1/live/book/me?stream=%s&item=%d", id, i+1))
			awaitMatch(t, events, `"values":\["`+user+`"\]`)
		}
	})
}

// send sends a request for a user, which must succeed. The response stays open until the test ends.
func (a *plainApp) send(t *testing.T, user, methodAndPath string, headers ...string) *http.Response {
	t.Helper()
	method, path, _ := strings.Cut(methodAndPath, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, a.base+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Syncsh-As", user)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	response, err := a.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })
	if response.StatusCode >= 300 {
		body, _ := io.ReadAll(response.Body)
		t.Fatalf("%s for %s: got %d %s", methodAndPath, user, response.StatusCode, body)
	}
	return response
}

// awaitMatch reads lines until one matches a pattern, and returns the pattern's last group. To continue
// after that line, pass a *bufio.Reader.
func awaitMatch(t *testing.T, r io.Reader, pattern string) string {
	t.Helper()
	lines, re := bufio.NewReader(r), regexp.MustCompile(pattern)
	var seen strings.Builder
	for {
		line, err := lines.ReadString('\n')
		if groups := re.FindStringSubmatch(line); groups != nil {
			return groups[len(groups)-1]
		}
		seen.WriteString(line)
		if err != nil {
			t.Fatalf("expected %s, got %q and then %v", pattern, seen.String(), err)
		}
	}
}
