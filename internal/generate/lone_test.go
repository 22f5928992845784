package generate

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// The Python client takes a fast path when its connection is open and no other call is in flight.
// Every kind of response must have the same outcome on the fast path as on the normal one, and a
// retried call must keep its sequence number.
func TestPythonFastPath(t *testing.T) {
	requirePrograms(t, "python3")
	var mu sync.Mutex
	var keys []string
	seen := map[string]bool{}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/session" {
			io.WriteString(w, "{\"session\":1,\"ttl\":3600}\n")
			return
		}
		body, _ := io.ReadAll(r.Body)
		line, key := string(body), r.Header.Get("Idempotency-Key")
		mu.Lock()
		retry := seen[key]
		seen[key], keys = true, append(keys, key)
		mu.Unlock()
		switch {
		case strings.Contains(line, "fails"):
			io.WriteString(w, refusal("script", 422, "false"))
		case strings.Contains(line, "chunked"):
			w.(http.Flusher).Flush()
			io.WriteString(w, "{\"values\":[\"chunked\"],\"index\":1}\n")
		case strings.Contains(line, "lost") && !retry:
			panic(http.ErrAbortHandler)
		case strings.Contains(line, "refused") && !retry:
			io.WriteString(w, refusal("overloaded", 503, "false"))
		case strings.Contains(line, "garbled") && !retry:
			io.WriteString(w, "{\"values\":[1,],\"index\":1}\n")
		default:
			fmt.Fprintf(w, "{\"values\":[%q],\"index\":1}\n", key)
		}
	}))
	defer node.Close()

	const program = `
from syncsh import Cluster, SyncshError
cluster = Cluster(timeout=300)
for method in "fails", "chunked", "lost", "refused", "garbled", "succeeds":
    cluster.call("o", "m")
    try:
        print(cluster.call("o", method), end=" ")
    except SyncshError as e:
        print(e.code, e.happened, end=" ")
`
	cmd := exec.CommandContext(t.Context(), "python3", "-B", "-c", program)
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "SYNCSH_CONNECT="+node.Listener.Addr().String())
	if err := os.WriteFile(filepath.Join(cmd.Dir, "syncsh.py"), []byte(joinPython(pythonModules)), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := cmd.CombinedOutput()
	if want := "script False chunked 1.6 1.8 1.10 1.12 "; err != nil || string(out) != want {
		t.Errorf("%v; it prints %q, want %q", err, out, want)
	}
	mu.Lock()
	defer mu.Unlock()
	if len(seen) != 12 || len(keys) < 15 {
		t.Errorf("the keys are %v, want 1.1 to 1.12 with three retries", keys)
	}
}
