package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

const reportScript = `local R = object "report"
function R.query:quick() return 1 end
function R.query:endless() while true do pcall(type, 1) end end
function R.query:held() for i = 1, 10000 do end print("held") end`

// frontEnds are the servers that a client may send its queries to. Each uses the first node.
var frontEnds = map[string]func(*testing.T, *cluster.Cluster) http.HandlerFunc{
	"node": func(t *testing.T, c *cluster.Cluster) http.HandlerFunc {
		s := OfNode(c.Nodes[0], nil)
		go s.Serve(c.Nodes[0].Web()) // it closes the server's clients when the node stops
		return s.routes().ServeHTTP
	},
	"gateway": func(t *testing.T, c *cluster.Cluster) http.HandlerFunc {
		g := NewGateway(c.Dial(client.Config{Addrs: c.Addrs[:1]}), Public{})
		t.Cleanup(g.EndStreams)
		return func(w http.ResponseWriter, r *http.Request) {
			g.Serve(w, r, Visitor{Name: "anna", Expires: time.Now().Add(time.Hour), Trust: context.Background()})
		}
	},
}

// postQueries sends a batch with a timeout of 3 s, whose queries may take 5 s.
func postQueries(t *testing.T, serve http.HandlerFunc, lines string) (w *httptest.ResponseRecorder, took time.Duration) {
	r := httptest.NewRequestWithContext(t.Context(), "POST", "http://127.0.0.1/v1/calls?read=linearizable&timeout=3s", strings.NewReader(lines))
	r.Header.Set("Prefer", "order=any, query-timeout=5.000")
	w = httptest.NewRecorder()
	began := time.Now()
	serve(w, r)
	return w, time.Since(began)
}

// A slow query runs until its own timeout. Meanwhile the client gets the other results, and keepalives.
func TestSlowQueryOutlastsTheTimeout(t *testing.T) {
	effort.Long(t)
	for name, start := range frontEnds {
		t.Run(name, func(t *testing.T) {
			c := cluster.Start(t, 1, nil)
			c.AwaitHealthy()
			admin := c.Dial(client.Config{})
			cluster.Deploy(t, admin, "report.lua", reportScript)
			// A fast host would use up the default budget before the timeout, and an empty loop even this one.
			if err := admin.SetSetting(t.Context(), "query_instructions", 2e9); err != nil {
				t.Fatal(err)
			}
			w, took := postQueries(t, start(t, c), `["report","quick"]`+"\n"+`["report","endless"]`)
			want := regexp.MustCompile(`^ *{"values":\[1\].*\n +{.*"code":"timeout"`)
			if !want.MatchString(w.Body.String()) || took < 4*time.Second {
				t.Errorf("got %q after %v, want %s after 5s", w.Body, took, want)
			}
			if got := w.Result().Header.Get("X-Accel-Buffering"); got != "no" {
				t.Errorf("X-Accel-Buffering is %q, want no", got)
			}
			if got := w.Result().Header.Get("Cache-Control"); got != "no-store, no-transform" {
				t.Errorf("Cache-Control is %q, want no-store, no-transform", got)
			}
		})
	}
}

// The keepalives are tabs only while a batch is queued behind a crowd, and there are other nodes.
// It keeps its place in any case. The query "held" occupies the queue for 3.5 s, beyond the timeout.
func TestKeepalivesShowTheQueue(t *testing.T) {
	for name, start := range frontEnds {
		for _, size := range []struct {
			name   string
			nodes  int
			queued string
		}{{"alone", 1, "   "}, {"with others", 3, "\t\t\t"}} {
			memnet.Run(t, name+" "+size.name, func(t *testing.T) {
				c := cluster.Start(t, size.nodes, func(_ int, cfg *node.Config) {
					cfg.Print = func(string, string) { time.Sleep(3500 * time.Millisecond) }
				})
				c.AwaitHealthy()
				cluster.Deploy(t, c.Dial(client.Config{}), "report.lua", reportScript)
				serve := start(t, c)
				var requests sync.WaitGroup
				post := func(method, want string) {
					requests.Go(func() {
						w, _ := postQueries(t, serve, `["report","`+method+`"]`)
						if !regexp.MustCompile(`^` + want + `{"values"`).MatchString(w.Body.String()) {
							t.Errorf("%s: got %q, want a result after the keepalives %q", method, w.Body, want)
						}
					})
					time.Sleep(time.Millisecond)
				}
				post("quick", "") // loads the description
				requests.Wait()

				post("held", "   ") // it has started, so the later crowd doesn't matter
				for range crowdedCalls {
					post("quick", `\s+`)
				}
				post("quick", size.queued)
				requests.Wait()
			})
		}
	}
}

// A server that is partitioned from the leader says so within the timeout, so that the client has
// time for another.
func TestQueryTimeoutDoesNotProlongAnOutage(t *testing.T) {
	for name, start := range frontEnds {
		memnet.Run(t, name, func(t *testing.T) {
			c := cluster.Start(t, 3, nil)
			c.AwaitHealthy()
			cluster.Deploy(t, c.Dial(client.Config{}), "report.lua", reportScript)
			serve := start(t, c)
			if w, _ := postQueries(t, serve, `["report","quick"]`); w.Code != http.StatusOK {
				t.Fatalf("before the partition: %d %s", w.Code, w.Body)
			}
			memnet.Of(t).Drop(func(memnet.Packet) bool { return true })
			var last string
			for range 5 {
				w, took := postQueries(t, serve, `["report","quick"]`)
				last = w.Body.String()
				if took > 3*time.Second {
					t.Errorf("got %q after %v, want an error within 3s", last, took)
				}
			}
			if !strings.Contains(last, `"no_leader"`) {
				t.Errorf("got %q, want no_leader", last)
			}
		})
	}
}
