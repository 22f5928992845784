package clients

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// A readRecorder is a proxy that records the read modes of the batches that it passes.
type readRecorder struct {
	addr  string
	mu    sync.Mutex
	modes map[string]bool
}

func startReadRecorder(t *testing.T, node string) *readRecorder {
	p := &readRecorder{modes: map[string]bool{}}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node})
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if q := r.URL.Query(); q.Has("read") {
			mode := q.Get("read")
			if bound, err := time.ParseDuration(q.Get("max-staleness")); err == nil {
				mode += " " + bound.String()
			}
			p.mu.Lock()
			p.modes[mode] = true
			p.mu.Unlock()
		}
		// A node may respond before the proxy has read the body to its end, which would abort the response.
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	p.addr = server.Listener.Addr().String()
	return p
}

// take returns the modes that were requested since its last call.
func (p *readRecorder) take() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer clear(p.modes)
	return strings.Join(slices.Sorted(maps.Keys(p.modes)), ", ")
}

// Python and TypeScript request each read mode for all their queries, and for nothing else. Without a
// quorum, only those modes are served that don't need one.
func TestClientsReadModes(t *testing.T) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 3)
	c.StartAll()
	c.AwaitHealthy(3)
	c.Syncsh("deploy", "kv", "queue", "-c", c.Connect())
	c.Syncsh("call", "kv", "set", "colour", "red", "-c", c.Connect())
	c.AwaitEqual(3)
	recorder := startReadRecorder(t, c.Nodes[0].Addr)
	dir, commands := clienttest.WriteClients(c, "reads")
	var programs []*clienttest.Program
	for _, command := range commands {
		programs = append(programs, clienttest.StartProgram(c, dir, command, "SYNCSH_CONNECT="+recorder.addr, "PROGRAM="+nodetest.Binary))
	}
	// An input is an action, a mode and a bound in milliseconds; "-" omits an option.
	check := func(input, want, wantModes string) {
		t.Helper()
		for _, p := range programs {
			p.SendLine(input)
			got := p.ReadLine()
			if modes := recorder.take(); got != want || modes != wantModes {
				t.Errorf("%s, %s: got %q with the modes %q, want %q with %q", p.Name, input, got, modes, want, wantModes)
			}
		}
	}
	check("query - -", "red", "linearizable")
	for _, mode := range []string{"linearizable", "lease", "bounded", "stale"} {
		check(fmt.Sprintf("query %s -", mode), "red", mode)
	}
	check("query bounded 1", "red", "bounded 1ms")
	check("query bounded 1500.5", "red", "bounded 1.5005s")
	for _, options := range []string{"weak -", "stale 1000", "linearizable 1000", "bounded 0", "bounded 86400001", "bounded NaN"} {
		check("query "+options, "invalid", "")
	}
	check("misuse stale -", "bad_argument", "stale")
	check("mirror stale -", "written", "")
	check("local stale -", "stale", "")
	check("local weak -", "invalid", "")

	for _, p := range programs {
		p.SendLine("consume stale -")
		modes := ""
		c.Await("a query of an idle worker", func() bool {
			modes = recorder.take()
			return modes != ""
		})
		c.Syncsh("call", "queue", "put", "job", "-c", c.Connect())
		if got := p.ReadLine(); got != "job" || modes != "linearizable" {
			t.Errorf("%s: a worker got %q with the modes %q, want a job with linearizable", p.Name, got, modes)
		}
		recorder.take() // it may have made further queries
	}

	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	check("query stale -", "red", "stale")
	check("query bounded 86400000", "red", "bounded 24h0m0s")
	for _, p := range programs {
		p.SendLine("hurry - -")
		if got := p.ReadLine(); got != "no_leader" && got != "timeout" {
			t.Errorf("%s: a linearizable query without a quorum gave %q", p.Name, got)
		}
	}
}

// Few runs reach all queries of the helpers, so their sources must not use the client's read mode.
func TestHelpersIgnoreReadMode(t *testing.T) {
	for _, name := range []string{
		"python/syncsh/_runtime/locks.py", "python/syncsh/_runtime/taker.py", "python/syncsh/_runtime/waiter.py",
		"typescript/src/locks.ts", "typescript/src/queues.ts", "typescript/src/waiting.ts",
	} {
		text, err := os.ReadFile(filepath.Join("../../../../sdk", name))
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(text, []byte(".query(")) {
			t.Errorf(`%s calls query; use _linearizable_query in Python, and _call("query") in TypeScript`, name)
		}
	}
}
