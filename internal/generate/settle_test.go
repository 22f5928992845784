package generate

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// An outage may outlast a worker's session, but not its job's reservation.
func TestAcknowledgementOutlastsItsSession(t *testing.T) {
	dir := writeRuntimes(t)
	for command, program := range map[string]string{
		"node": `const { consumeQueue } = await import("./syncsh.js");
const stop = new AbortController();
await consumeQueue(cluster, "o", () => stop.abort(), { seconds: 3600, signal: stop.signal });`,
		"python3": `from syncsh import Consumer
jobs = Consumer(cluster, "o", 3600)
jobs.run(lambda job: jobs.stop())`,
	} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			var sessions, acks atomic.Int64
			responses := []string{refusal("timeout", 504, "null"), refusal("session", 409, "null"), `{"values":[true],"index":2}` + "\n"}
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				switch {
				case r.URL.Path == "/v1/session":
					fmt.Fprintf(w, "{\"session\":%d}\n", sessions.Add(1))
				case strings.Contains(string(body), `"ack"`):
					io.WriteString(w, responses[min(acks.Add(1)-1, 2)])
				default:
					fmt.Fprintln(w, `{"values":[{"value":1,"id":2,"tries":1,"receipt":2}],"index":1}`)
				}
			}))
			defer node.Close()
			out := runClient(t, dir, command, program, "SYNCSH_CONNECT="+node.Listener.Addr().String())
			if out != "" || acks.Load() != 3 {
				t.Errorf("got %d attempts and the output %q, want 3 and none", acks.Load(), out)
			}
		})
	}
}
