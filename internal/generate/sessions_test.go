package generate

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"
)

// These programs define step, which suspends the host for some seconds, calls a method and prints the outcome.
var suspendingPrograms = map[string]string{
	"python3": `
import syncsh
real, ahead = syncsh._now, 0
syncsh._now = lambda: real() + ahead
syncsh._STALL = float("inf")  # after a batch that a busy host has delayed, the next may take another lane and session
def step(seconds, method):
    global ahead
    ahead += seconds
    try:
        print(cluster.submit("o", method).result() if os.environ["BATCHED"] else cluster.call("o", method))
    except SyncshError as e:
        print(e.code)
`,
	// It runs in a prerender of Next.js, which must not see the client read the time.
	"node": `await globalThis.fetch("data:,");` + nextStandIn + `
const real = Date.now;
let ahead = 0;
Date.now = () => real() + ahead;
async function step(seconds, method) {
  ahead += 1000 * seconds;
  console.log(await page.run("prerender", () => cluster.call("o", method, []).catch((e) => e.code)));
}
`,
}

// startKeyEcho starts a node whose calls return their idempotency key.
func startKeyEcho(t *testing.T, ttl int) (addr string) {
	var mu sync.Mutex
	var sessions, calls int
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		switch r.URL.Path {
		case "/v1/session":
			sessions++
			if strings.Contains(fmt.Sprint(r.Header["Prefer"]), "session-ttl") {
				fmt.Fprintf(w, "{\"session\":%d,\"ttl\":%d}\n", sessions, ttl)
			} else {
				fmt.Fprintf(w, "{\"session\":%d}\n", sessions)
			}
		case "/v1/calls":
			calls++
			switch {
			case strings.Contains(string(body), "denied"):
				io.WriteString(w, refusal("denied", 403, "false"))
			case strings.Contains(string(body), "raises"):
				io.WriteString(w, refusal("script", 422, "false"))
			case strings.Contains(string(body), "doubtful"):
				io.WriteString(w, refusal("forgotten", 409, "null"))
			case strings.Contains(string(body), "lost") && calls == 1:
				time.Sleep(time.Duration(ttl) * time.Second * 6 / 10)
				io.WriteString(w, refusal("timeout", 504, "null"))
			default:
				fmt.Fprintf(w, "{\"values\":[%q],\"index\":1}\n", r.Header.Get("Idempotency-Key"))
			}
		}
	}))
	t.Cleanup(node.Close)
	return node.Listener.Addr().String()
}

// No call begins in a session that may have ended, and none that may have run leaves its session. After
// an unknown outcome, the session stays until a later call has run in it.
func TestIdleSessionsAreReplaced(t *testing.T) {
	dir := writeRuntimes(t)
	for _, test := range []struct {
		name        string
		ttl         int
		steps, want string
	}{
		{"default ttl", 3600, `0,"m" 65,"m" 3200,"m" 3301,"m" 2000,"denied" 2000,"m"`, "1.1 1.2 1.3 2.1 denied 3.1"},
		{"method's error", 3600, `0,"m" 2000,"raises" 2000,"m"`, "1.1 script 1.3"},
		{"unknown outcome", 3600, `0,"doubtful" 3400,"denied" 0,"m" 3400,"m"`, "forgotten denied 1.3 2.1"},
		{"short ttl", 50, `0,"m" 5,"m" 26,"m"`, "1.1 1.2 2.1"},
		{"lost response", 1, `0,"lost"`, "1.1"},
	} {
		for _, client := range []struct{ command, batched, step string }{
			{"node", "", "await step(%s);\n"},
			{"python3", "", "step(%s)\n"},
			{"python3", "batched", "step(%s)\n"},
		} {
			t.Run(test.name+"/"+client.command+client.batched, func(t *testing.T) {
				t.Parallel()
				program := suspendingPrograms[client.command]
				for args := range strings.FieldsSeq(test.steps) {
					program += fmt.Sprintf(client.step, args)
				}
				out := runClient(t, dir, client.command, program, "SYNCSH_CONNECT="+startKeyEcho(t, test.ttl), "BATCHED="+client.batched, "NEXT_RUNTIME=nodejs")
				if got := strings.ReplaceAll(out, "\n", " "); got != test.want {
					t.Errorf("got %s, want %s", got, test.want)
				}
			})
		}
	}
}
