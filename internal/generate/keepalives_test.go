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

// A query that is queued at a busy node also tries another, and takes the first result. The mock's first
// request is the queued one. The next query gets its result once the client has hung up on all others.
func TestQueuedQueries(t *testing.T) {
	dir := writeRuntimes(t)
	const moved = "{\"values\":[\"moved\"]}\n"
	const stayed = "{\"values\":[\"stayed\"]}\n"
	// An otherNode may call release, which lets the first node respond.
	type otherNode func(w http.ResponseWriter, r *http.Request, release func())
	responds := func(line string) otherNode {
		return func(w http.ResponseWriter, _ *http.Request, _ func()) { io.WriteString(w, line) }
	}
	sends := func(keepalive string) otherNode {
		return func(w http.ResponseWriter, r *http.Request, _ func()) { keepAlive(w, r, keepalive, nil) }
	}
	takes := func(duration time.Duration) otherNode {
		return func(w http.ResponseWriter, r *http.Request, _ func()) {
			running, cancel := context.WithTimeout(r.Context(), duration)
			defer cancel()
			keepAlive(w, r, " ", running.Done())
			io.WriteString(w, moved)
		}
	}
	releasing := func(other otherNode) otherNode {
		return func(w http.ResponseWriter, r *http.Request, release func()) {
			time.AfterFunc(300*time.Millisecond, release)
			other(w, r, release)
		}
	}
	// It thaws just before the client would give up on it, so a client that reads only this node moves.
	frozen := func(w http.ResponseWriter, r *http.Request, _ func()) {
		select {
		case <-r.Context().Done():
		case <-time.After(3500 * time.Millisecond):
			io.WriteString(w, moved)
		}
	}
	overloaded := refusal("overloaded", 503, "false")
	restarted := responds("{\"values\":[\"restarted\"]}\n")

	for _, c := range []struct {
		name      string
		addresses int
		first     string      // the first node's response, once it is released
		others    []otherNode // serve the requests after the first
		want      string      // the result or error code, and the node of the next query
	}{
		{"the third node is idle", 3, stayed, []otherNode{sends("\t"), responds(moved)}, "moved 2"},
		{"a slow query starts behind a load balancer", 1, stayed, []otherNode{takes(9 * time.Second)}, "moved 0"},
		{"all nodes behind a load balancer are busy", 1, stayed, []otherNode{releasing(sends("\t"))}, "stayed 0"},
		{"the other node is busy but sends spaces", 2, stayed, []otherNode{releasing(sends(" "))}, "stayed 0"},
		{"the other node is overloaded", 2, stayed, []otherNode{releasing(responds(overloaded))}, "stayed 0"},
		{"the other node is frozen", 2, stayed, []otherNode{releasing(frozen)}, "stayed 0"},
		{"the other node lags", 2, stayed, []otherNode{releasing(responds(refusal("not_found", 404, "false")))}, "stayed 0"},
		{"the method raises at the other node", 2, stayed, []otherNode{responds(refusal("script", 422, "false"))}, "script 1"},
		{"the budget ends at the other node", 2, stayed, []otherNode{responds(refusal("budget", 422, "false"))}, "budget 1"},
		{"the first node refuses meanwhile", 2, overloaded, []otherNode{releasing(takes(time.Second)), restarted}, "moved 1"},
		{"the first node fails meanwhile", 2, "garbage\n", []otherNode{releasing(takes(time.Second)), restarted}, "moved 1"},
		{"both nodes fail", 1, "garbage\n", []otherNode{releasing(responds(overloaded)), restarted}, "restarted 0"},
	} {
		for command, program := range map[string]string{
			"node": `console.log(await cluster.query("o", "m", []).catch((e) => e.code), await cluster.query("o", "where", []))`,
			"python3": `try:
    result = cluster.query("o", "m")
except SyncshError as e:
    result = e.code
print(result, cluster.query("o", "where"))`,
		} {
			t.Run(c.name+"/"+command, func(t *testing.T) {
				t.Parallel()
				var requests, open atomic.Int32
				_, connect := startMockNodes(t, func(nodes *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body)
					switch {
					case r.URL.Path != "/v1/calls": // so that no node counts as nearer
						http.NotFound(w, r)
						return
					case strings.Contains(string(body), "where"):
						awaitHangUps(r, &open)
						fmt.Fprintf(w, "{\"values\":[%d]}\n", node)
						return
					}
					open.Add(1)
					defer open.Add(-1)
					if earlier := int(requests.Add(1)) - 1; earlier > 0 {
						c.others[min(earlier, len(c.others))-1](w, r, nodes.release)
						return
					}
					keepAlive(w, r, "\t", nodes.released)
					io.WriteString(w, c.first)
				})
				connect = strings.Join(strings.Split(connect, ",")[:c.addresses], ",")
				if got := runClient(t, dir, command, program, "SYNCSH_CONNECT="+connect); got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		}
	}
}

// awaitHangUps delays a request until no others are open.
func awaitHangUps(r *http.Request, open *atomic.Int32) {
	for open.Load() > 0 && r.Context().Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
}

// A batch is open at two nodes. The second delivers "quick" while "endless" still runs. Once nobody waits
// for that, the client must hang up on both, long before the batch's deadline.
func TestClientsHangUpOnBothNodes(t *testing.T) {
	dir := writeRuntimes(t)
	for command, program := range map[string]string{
		"node": `const quick = cluster.query("o", "quick", [], 1, 3_600_000);
await cluster.query("o", "endless", [], 1, 5000).catch(() => {});
console.log(await quick, await cluster.call("o", "hung_up", []))`,
		"python3": `import asyncio
async def main():
    patient = Cluster(timeout=3600)
    send = gather(patient, "query")
    quick, endless = [asyncio.create_task(patient.aquery("o", method)) for method in ("quick", "endless")]
    await asyncio.sleep(0)
    send()
    result = await quick
    endless.cancel()
    print(result, await cluster.acall("o", "hung_up"))
    patient.close()
asyncio.run(main())`,
	} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			var open atomic.Int32
			_, connect := startMockNodes(t, func(_ *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				switch {
				case r.URL.Path != "/v1/calls":
					http.NotFound(w, r)
					return
				case strings.Contains(string(body), "hung_up"):
					awaitHangUps(r, &open)
					io.WriteString(w, "{\"values\":[\"closed\"]}\n")
					return
				}
				open.Add(1)
				defer open.Add(-1)
				if node == 0 {
					keepAlive(w, r, "\t", nil)
					return
				}
				io.WriteString(w, "{\"values\":[\"moved\"]}\n")
				keepAlive(w, r, " ", nil)
			})
			const want = "moved closed"
			if got := runClient(t, dir, command, program, "SYNCSH_CONNECT="+connect); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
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
    send = gather(patient, "query")
    slow, endless = [asyncio.create_task(patient.aquery("o", method)) for method in ("slow", "endless")]
    await asyncio.sleep(0)
    send()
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
					awaitHangUps(r, &open)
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
