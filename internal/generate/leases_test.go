package generate

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"
)

// A lateGrantor grants one lease and some renewals. Each response is later than the tenth of the TTL
// that a holder keeps in reserve. Its query "expired" returns once another could have the lease.
type lateGrantor struct {
	mu       sync.Mutex
	renewals int // how many more it grants
	expires  time.Time
}

const grantedTTL = 4 * time.Second

// grantResults has the result of each method that grants or renews a lease.
var grantResults = map[string]string{
	"acquire": "7", "prolong": "7",
	"reserve_once": `{"value":1,"id":1,"tries":1,"receipt":1}`, "extend": "true",
	"reserve_or_wait": `{"value":1,"id":1,"tries":1,"receipt":1},false`,
}

func (g *lateGrantor) serve(_ *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
	var call [2]string // the object and the method
	if json.NewDecoder(r.Body).Decode(&call) != nil {
		return // a probe
	}
	switch method := call[1]; {
	case method == "expired":
		for g.left() > 0 {
			time.Sleep(g.left())
		}
		io.WriteString(w, "{\"values\":[]}\n")
	case g.grants(method):
		time.Sleep(grantedTTL / 4)
		fmt.Fprintf(w, "{\"values\":[%s]}\n", grantResults[method])
	default:
		io.WriteString(w, refusal("no_leader", 503, "false"))
	}
}

func (g *lateGrantor) grants(method string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if method == "prolong" || method == "extend" {
		if g.renewals == 0 {
			return false
		}
		g.renewals--
	}
	g.expires = time.Now().Add(grantedTTL)
	return true
}

func (g *lateGrantor) left() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Until(g.expires)
}

// A helper counts a lease from its request, so it has given up by the time that the lease expires.
func TestLeasesCountFromRequest(t *testing.T) {
	dir := writeRuntimes(t)
	const ts = `const { holdLock, consumeQueue } = await import("./syncsh.js");
async function work(lease) {
  await cluster.query("o", "expired", []);
  console.log(lease.signal.aborted ? "lost" : "held");
  process.exit();
}
`
	const py = `from syncsh import Consumer, HeldLock
def work(lease):
    cluster.query("o", "expired")
    print("lost" if lease.lost else "held", flush=True)
    os._exit(0)
`
	for _, c := range []struct{ name, command, program string }{
		{"lock", "node", ts + `await holdLock(cluster, "o", "door", work, { ttl: %v })`},
		{"job", "node", ts + `await consumeQueue(cluster, "o", work, { seconds: %v })`},
		{"lock", "python3", py + `with HeldLock(cluster, "o", "door", ttl=%v) as held: work(held)`},
		{"job", "python3", py + `for job in Consumer(cluster, "o", %v): work(job)`},
	} {
		for renewals, last := range []string{"grant", "renewal"} {
			t.Run(c.name+"/"+last+"/"+c.command, func(t *testing.T) {
				t.Parallel()
				grantor := &lateGrantor{renewals: renewals}
				_, connect := startMockNodes(t, grantor.serve)
				if out := runClient(t, dir, c.command, fmt.Sprintf(c.program, grantedTTL.Seconds()), "SYNCSH_CONNECT="+connect); out != "lost" {
					t.Errorf("the lease has expired, and the holder prints %q, want lost", out)
				}
			})
		}
	}
}
