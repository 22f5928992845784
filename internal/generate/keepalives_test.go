package generate

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// keepAlive sends a keepalive at short intervals until a channel is closed. It returns false if the
// client hangs up first.
func keepAlive(w http.ResponseWriter, r *http.Request, keepalive string, until <-chan struct{}) bool {
	for {
		io.WriteString(w, keepalive)
		w.(http.Flusher).Flush()
		select {
		case <-until:
			return true
		case <-r.Context().Done():
			return false
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// A query that is queued at a busy node tries another, and gives up its place only if it starts there.
// The mock's first request is the queued one. If it is to stay, its result follows the second.
func TestQueuedQueries(t *testing.T) {
	dir := writeRuntimes(t)
	const moved = "{\"values\":[\"moved\"]}\n"
	type otherNode func(w http.ResponseWriter, r *http.Request, placeLeft <-chan struct{})
	idle := func(w http.ResponseWriter, _ *http.Request, _ <-chan struct{}) { io.WriteString(w, moved) }
	busy := func(w http.ResponseWriter, r *http.Request, _ <-chan struct{}) { keepAlive(w, r, "\t", nil) }
	slow := func(w http.ResponseWriter, r *http.Request, placeLeft <-chan struct{}) {
		keepAlive(w, r, " ", placeLeft)
		running, cancel := context.WithTimeout(r.Context(), 9*time.Second) // over half of the time that is left
		defer cancel()
		keepAlive(w, r, " ", running.Done())
		io.WriteString(w, moved)
	}
	overloaded := func(w http.ResponseWriter, _ *http.Request, _ <-chan struct{}) {
		io.WriteString(w, refusal("overloaded", 503, "false"))
	}
	frozen := func(_ http.ResponseWriter, r *http.Request, _ <-chan struct{}) { <-r.Context().Done() }

	for _, c := range []struct {
		name      string
		addresses int
		others    []otherNode // serve the requests after the first
		want      string      // the result, and the node of the next query
	}{
		{"the third node is idle", 3, []otherNode{busy, idle}, "moved 2"},
		{"a slow query starts behind a load balancer", 1, []otherNode{slow}, "moved 0"},
		{"all nodes behind a load balancer are busy", 1, []otherNode{busy}, "stayed 0"},
		{"the other node is overloaded", 2, []otherNode{overloaded}, "stayed 0"},
		{"the other node is frozen", 2, []otherNode{frozen}, "stayed 0"},
	} {
		for command, program := range map[string]string{
			"node":    `console.log(await cluster.query("o", "m", []), await cluster.query("o", "where", []))`,
			"python3": `print(cluster.query("o", "m"), cluster.query("o", "where"))`,
		} {
			t.Run(c.name+"/"+command, func(t *testing.T) {
				t.Parallel()
				var requests atomic.Int32
				placeLeft := make(chan struct{})
				_, connect := startMockNodes(t, func(nodes *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body)
					switch {
					case r.URL.Path != "/v1/calls": // so that no node counts as nearer
						http.NotFound(w, r)
						return
					case strings.Contains(string(body), "where"):
						fmt.Fprintf(w, "{\"values\":[%d]}\n", node)
						return
					}
					if earlier := int(requests.Add(1)) - 1; earlier > 0 {
						c.others[min(earlier, len(c.others))-1](w, r, placeLeft)
						if strings.HasPrefix(c.want, "stayed") {
							nodes.release()
						}
						return
					}
					keepAlive(w, r, "\t", nodes.released)
					io.WriteString(w, "{\"values\":[\"stayed\"]}\n")
					close(placeLeft)
				})
				connect = strings.Join(strings.Split(connect, ",")[:c.addresses], ",")
				if got := runClient(t, dir, command, program, "SYNCSH_CONNECT="+connect); got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		}
	}
}

// A batch has two queries. Nobody waits for "endless" any more, but "slow" must still get its result
// from the same request. Then the client must hang up, long before the batch's deadline.
func TestAbandonedQueries(t *testing.T) {
	dir := writeRuntimes(t)
	for command, program := range map[string]string{
		"node": `const slow = cluster.query("o", "slow", [], 1, 3_600_000);
await cluster.query("o", "endless", [], 1, 3000).catch(() => {});
await cluster.call("o", "finish", []);
console.log(await slow, await cluster.call("o", "hung_up", []))`,
		"python3": `import asyncio
async def main():
    patient = Cluster(timeout=3600)
    patient._sender("query").hold_until(gate := Future())
    slow, endless = [asyncio.create_task(patient.aquery("o", method)) for method in ("slow", "endless")]
    await asyncio.sleep(0)
    gate.set_result(None)
    await asyncio.sleep(1)
    endless.cancel()
    await cluster.acall("o", "finish")
    print(await slow, await cluster.acall("o", "hung_up"))
    patient.close()
asyncio.run(main())`,
	} {
		t.Run("one of two/"+command, func(t *testing.T) {
			t.Parallel()
			var open, restarts atomic.Int32
			_, connect := startMockNodes(t, func(nodes *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				calls := func(method string) bool { return strings.Contains(string(body), method) }
				switch {
				case calls("finish"):
					time.Sleep(500 * time.Millisecond) // the client gets further keepalives
					nodes.release()
					io.WriteString(w, "{\"values\":[]}\n")
				case calls("hung_up"):
					for open.Load() > 0 && r.Context().Err() == nil {
						time.Sleep(10 * time.Millisecond)
					}
					io.WriteString(w, "{\"values\":[\"closed\"]}\n")
				case calls("slow"), calls("endless"):
					open.Add(1)
					defer open.Add(-1)
					if calls("slow") {
						if !keepAlive(w, r, " ", nodes.released) {
							restarts.Add(1)
						}
						fmt.Fprintf(w, "{\"values\":[\"%d restarts\"]}\n", restarts.Load())
					}
					keepAlive(w, r, " ", nil)
				}
			})
			connect, _, _ = strings.Cut(connect, ",") // so that a short timeout doesn't shorten the client's patience
			const want = "0 restarts closed"
			if got := runClient(t, dir, command, program, "SYNCSH_CONNECT="+connect); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
