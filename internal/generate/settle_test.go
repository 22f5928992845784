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
					fmt.Fprintf(w, "{\"session\":%d,\"ttl\":3600}\n", sessions.Add(1))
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

// A job fails in time even if its error's text gets no response, or doesn't fit in the quota. A queue that
// forbids texts is not asked again for the next job.
func TestExplainCostsOnlyTheText(t *testing.T) {
	dir := writeRuntimes(t)
	for command, program := range map[string]string{
		"node": `const { consumeQueue } = await import("./syncsh.js");
const stop = new AbortController();
await consumeQueue(new Cluster(undefined, 3_600_000), "o", (job) => {
  if (job.value === 1) stop.abort();
  throw "secret";
}, { seconds: 3600, signal: stop.signal, onError: () => {} });`,
		"python3": `import threading
from syncsh import Consumer
threading.excepthook = lambda _: None
def work(job):
    if job.value == 1:
        jobs.stop()
    raise ValueError("secret")
jobs = Consumer(Cluster(timeout=3600), "o", 3600)
jobs.run(work)`,
	} {
		for _, code := range []string{"timeout", "budget", "denied"} {
			t.Run(command+"/"+code, func(t *testing.T) {
				t.Parallel()
				var fails atomic.Int64
				var askedAgain atomic.Bool
				_, connect := startMockNodes(t, func(_ *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body)
					switch line := string(body); {
					case strings.Contains(line, "secret"), strings.Contains(line, `"ack"`):
						t.Errorf("the worker sent %s", line)
					case strings.Contains(line, `"explain"`):
						askedAgain.Store(fails.Load() > 0)
						if code == "timeout" {
							<-r.Context().Done()
						}
						io.WriteString(w, refusal(code, 422, "false"))
					case strings.Contains(line, `"fail"`):
						fails.Add(1)
						fmt.Fprintln(w, `{"values":[true],"index":2}`)
					default:
						fmt.Fprintf(w, `{"values":[{"value":%d,"id":2,"tries":1,"receipt":2}],"index":1}`+"\n", fails.Load())
					}
				})
				if out := runClient(t, dir, command, program, "SYNCSH_CONNECT="+connect); out != "" || fails.Load() != 2 {
					t.Errorf("got %d calls of fail and the output %q, want 2 and none", fails.Load(), out)
				}
				if got, want := askedAgain.Load(), code != "denied"; got != want {
					t.Errorf("the second job was explained: %v, want %v", got, want)
				}
			})
		}
	}
}
