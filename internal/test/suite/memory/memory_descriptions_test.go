//go:build linux

package memory

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// overloadDescriptions fills most of a quota with queues, and queries them over HTTPS as logins that
// don't see their prototype. Logins need a cluster key, so this phase has a node of its own.
func (s *memoryStress) overloadDescriptions() {
	const queues, logins, batchLines = 50_000, 100, 1000
	t := s.T
	own := &memoryStress{Cluster: &nodetest.Cluster{T: t, Dir: t.TempDir()}, ctx: s.ctx, cancel: s.cancel}
	own.Key = filepath.Join(own.Dir, "cluster.key")
	own.Syncsh("keygen", own.Key)
	cert, private := filepath.Join(own.Dir, "cert.pem"), filepath.Join(own.Dir, "private.pem")
	nodetest.WriteCertificate(t, cert, private)
	p := own.Add(wiretest.Addrs(t, 1)[0], "--expect", "1", "--key-file", own.Key, "--cert", cert, "--cert-key", private)
	p.Binary = s.Nodes[0].Binary
	own.supervise(p)
	p.MustStart(t)
	defer p.Kill()
	own.Syncsh("status", "--wait", "60s", "-c", p.Addr)
	own.Syncsh("deploy", "queue", "-c", p.Addr)
	own.cl = own.Dial(s.ctx)
	defer own.cl.Close()

	root := own.newHTTPSLogin(cert, "root", "admin")
	for first := 0; first < queues; first += batchLines {
		root.batch(`{"create":"jobs_%d","prototype":"queue"}`, first, batchLines)
	}
	worker := own.newHTTPSLogin(cert, "worker", "call:jobs_*")
	for first := 0; first < queues; first += batchLines {
		worker.batch(`["jobs_%d","qsize"]`, first, batchLines)
	}
	for i := range logins { // the first request of each caches a thousand queues
		own.newHTTPSLogin(cert, fmt.Sprint("u", i), "call:jobs_*").batch(`["jobs_%d","qsize"]`, i*400, 10)
	}
	if text := worker.request("GET", "/v1/objects", ""); strings.Count(text, `"qsize"`) != queues {
		t.Errorf("listing all queues: got %.200s, want %d with their methods", text, queues)
	}

	memory := own.AwaitHealthy(1).Nodes[0].Memory
	h := memory[slices.IndexFunc(memory, func(h client.HolderUsage) bool { return h.Name == "descriptions" })]
	if h.Shed == 0 || h.Bytes > h.Limit {
		t.Errorf("got %+v, want evictions that keep it within its limit", h)
	}
	peaks, _ := own.resources()
	t.Logf("descriptions: the node with %d queues and %d logins took %d MiB", queues, logins, peaks[0])
}

// An httpsLogin sends one user's requests to the first node.
type httpsLogin struct {
	s            *memoryStress
	http         *http.Client
	name, secret string
}

func (s *memoryStress) newHTTPSLogin(cert, name, permission string) *httpsLogin {
	secret, err := s.cl.AddUser(s.ctx, name, permission)
	if err != nil {
		s.T.Fatal(err)
	}
	pem, err := os.ReadFile(cert)
	if err != nil {
		s.T.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	return &httpsLogin{s: s, http: &http.Client{Transport: transport}, name: name, secret: secret}
}

// request returns the body of the response.
func (l *httpsLogin) request(method, path, body string) string {
	t := l.s.T
	r, err := http.NewRequestWithContext(l.s.ctx, method, "https://"+l.s.Nodes[0].Addr+path+"?timeout=1m", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.SetBasicAuth(l.name, l.secret)
	response, err := l.http.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// batch sends a line for each of count numbers, all of which must succeed.
func (l *httpsLogin) batch(format string, first, count int) {
	var lines strings.Builder
	for i := range count {
		fmt.Fprintf(&lines, format+"\n", first+i)
	}
	if _, problem, failed := strings.Cut(l.request("POST", "/v1/calls", lines.String()), `"code"`); failed {
		l.s.T.Fatalf("%s: %.300s", l.name, problem)
	}
}
