package generate

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A sharingNode is a mock node that serves all of a client's live queries over one shared stream.
// Each result contains the node's name, so a test can tell which node served it.
type sharingNode struct {
	name     string
	messages chan string
	requests atomic.Int32 // used by test cases that treat the first few requests specially
}

func (n *sharingNode) result(where string) string {
	return fmt.Sprintf(`data: [{"kind":"result","index":1,"values":["%s-%s"]},{"kind":"progress","index":1,"elapsed":0,"stream":"w"}]`+"\n\n", n.name, where)
}

func (n *sharingNode) sendMessage(r *http.Request, message string) {
	n.messages <- "event: " + r.URL.Query().Get("item") + "\n" + message
}

func (n *sharingNode) serve(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path == "/v1/stream":
		for message := "event: stream\ndata: {\"stream\":\"s\"}\n\n"; ; {
			io.WriteString(w, message)
			w.(http.Flusher).Flush()
			select {
			case message = <-n.messages:
			case <-r.Context().Done():
				return
			}
		}
	case r.URL.Query().Has("item"):
		n.sendMessage(r, n.result("shared"))
		w.WriteHeader(http.StatusNoContent)
	case strings.HasPrefix(r.URL.Path, "/v1/live/"):
		io.Copy(io.Discard, r.Body)
		io.WriteString(w, n.result("own"))
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	default:
		w.WriteHeader(http.StatusNoContent)
	}
}

func refuseWith(w http.ResponseWriter, status int, code, detail string) bool {
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"code":%q,"status":%d,"detail":%q,"happened":false}`, code, status, detail)
	return true
}

var pythonStreamCases = []struct {
	name, program string
	// The function intercept receives each request before the mock node does. It returns true if it
	// has written the response itself, and false to let the node respond.
	intercept func(n *sharingNode, w http.ResponseWriter, r *http.Request) bool
	want      string
}{
	{
		name:    "a load balancer finds the stream's node at the third attempt",
		program: `print(cluster.live("o", "q").value)`,
		intercept: func(n *sharingNode, w http.ResponseWriter, r *http.Request) bool {
			return r.URL.Query().Has("item") && n.requests.Add(1) < 3 && refuseWith(w, 421, "closed", "no such stream")
		},
		want: "a-shared",
	},
	{
		name:    "a load balancer never finds it",
		program: `print(cluster.live("o", "q").value)`,
		intercept: func(_ *sharingNode, w http.ResponseWriter, r *http.Request) bool {
			return r.URL.Query().Has("item") && refuseWith(w, 421, "closed", "no such stream")
		},
		want: "a-own",
	},
	{
		name:    "an item that needs its own connection is not retried",
		program: `print(cluster.live("o", "q").value)`,
		intercept: func(n *sharingNode, w http.ResponseWriter, r *http.Request) bool {
			return r.URL.Query().Has("item") && n.requests.Add(1) == 1 && refuseWith(w, 421, "budget", "too large")
		},
		want: "a-own",
	},
	{
		name:    "a node without a leader is left",
		program: `print(cluster.live("o", "q").value)`,
		intercept: func(n *sharingNode, w http.ResponseWriter, r *http.Request) bool {
			return n.name == "a" && r.URL.Query().Has("item") && refuseWith(w, 503, "no_leader", "no leader")
		},
		want: "b-shared",
	},
	{
		name:    "a refused item moves, and the others stay",
		program: `first = cluster.live("o", "q"); print(cluster.live("o", "large").value, first.value)`,
		intercept: func(n *sharingNode, w http.ResponseWriter, r *http.Request) bool {
			return n.name == "a" && r.URL.Path == "/v1/live/o/large" && refuseWith(w, 503, "overloaded", "no memory")
		},
		want: "b-own a-shared",
	},
	{
		name: "an item that the node ends resumes on the next",
		program: `
live = cluster.live("o", "q")
while live.value == "a-ended":
    time.sleep(0.01)
print(live.value)`,
		intercept: func(n *sharingNode, w http.ResponseWriter, r *http.Request) bool {
			if n.name == "a" && r.URL.Query().Has("item") {
				n.sendMessage(r, "id: c.1\n"+n.result("ended"))
				n.sendMessage(r, "data: [{\"kind\":\"end\"}]\n\n")
				return true
			}
			return r.URL.Query().Has("item") && r.Header.Get("Last-Event-ID") != "c.1" && refuseWith(w, 400, "bad_argument", "no id")
		},
		want: "b-shared",
	},
	{
		name: "a close that fails is repeated when the item sends again",
		program: `
first = cluster.live("o", "q")
cluster.live("o", "q").close()
while first.value != "a-closed":
    cluster.live("o", "poke").close()
print(first.value)`,
		intercept: func(n *sharingNode, w http.ResponseWriter, r *http.Request) bool {
			switch {
			case r.URL.Path == "/v1/live/o/poke":
				n.messages <- "event: 2\n" + n.result("late")
			case r.URL.Path != "/v1/stream/s/2":
			case n.requests.Add(1) == 1:
				return refuseWith(w, 503, "overloaded", "later")
			default:
				n.messages <- "event: 1\n" + n.result("closed")
			}
			return false
		},
		want: "a-closed",
	},
	{
		name: "a helper that can't watch polls",
		program: `
import syncsh
attempts = iter([None, None, None, "job"])
print(syncsh._Waiter(cluster, ["queue", "ready_count"], bool, "ready").until(lambda: next(attempts), None, 3600))`,
		intercept: func(_ *sharingNode, w http.ResponseWriter, r *http.Request) bool {
			return refuseWith(w, 403, "denied", "no watches")
		},
		want: "job",
	},
}

// The Python client's streams work behind load balancers, and cope with nodes that refuse them.
func TestPythonStreams(t *testing.T) {
	requirePrograms(t, "python3")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "syncsh.py"), []byte(joinPython(pythonModules+" waiter")), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range pythonStreamCases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var addrs []string
			for _, name := range []string{"a", "b"} {
				n := &sharingNode{name: name, messages: make(chan string, 16)}
				server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					// Report every node as not ready, so that the client's readiness probes never
					// make it switch to another node.
					if r.URL.Path == "/readyz" {
						w.WriteHeader(http.StatusServiceUnavailable)
					} else if !c.intercept(n, w, r) {
						n.serve(w, r)
					}
				}))
				t.Cleanup(server.Close)
				addrs = append(addrs, server.Listener.Addr().String())
			}
			ctx, cancel := context.WithTimeout(t.Context(), wiretest.Patience)
			defer cancel()
			cmd := exec.CommandContext(ctx, "python3", "-c", pyHead+c.program+pyFoot)
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "SYNCSH_CONNECT="+strings.Join(addrs, ","))
			if out, err := cmd.CombinedOutput(); err != nil || strings.TrimSpace(string(out)) != c.want {
				t.Errorf("%v; it prints\n%swant\n%s", err, out, c.want)
			}
		})
	}
}
