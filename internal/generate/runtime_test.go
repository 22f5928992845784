package generate

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// mockNodes is a set of three HTTP servers that act as nodes, and respond as the test case tells
// them to. Each request gets its own connection, as it would behind some proxies.
type mockNodes struct {
	servers    [3]*httptest.Server
	sessions   atomic.Int32  // number of sessions opened
	calls      atomic.Int32  // number of requests to /v1/calls
	executed   atomic.Int32  // number of calls executed as part of batch requests
	released   chan struct{} // a handler can wait on this channel until release is called
	release    func()
	watchEnded chan struct{} // receives a value when a client disconnects from a watch
}

type mockHandler = func(c *mockNodes, node int, w http.ResponseWriter, r *http.Request)

// withoutProbes answers that no node is ready. On a busy host, any slow response makes a client probe for a nearer
// node. serve would take a probe for a call, and the client might move.
func withoutProbes(serve mockHandler) mockHandler {
	return func(c *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		serve(c, node, w, r)
	}
}

func startMockNodes(t *testing.T, serve mockHandler) (c *mockNodes, connect string) {
	c = &mockNodes{watchEnded: make(chan struct{}, 1), released: make(chan struct{})}
	c.release = sync.OnceFunc(func() { close(c.released) })
	var addrs []string
	for i := range c.servers {
		c.servers[i] = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header()["Syncsh-As"] = r.Header["Syncsh-As"]
			switch r.URL.Path {
			case "/v1/session":
				fmt.Fprintf(w, "{\"session\":%d,\"ttl\":3600}\n", c.sessions.Add(1))
				return
			// Act as a proxy that passes no shared streams, so that the client opens a separate
			// request for each watch.
			case "/v1/stream":
				http.NotFound(w, r)
				return
			case "/v1/calls":
				c.calls.Add(1)
			}
			serve(c, i, w, r)
		}))
		c.servers[i].Config.SetKeepAlivesEnabled(false)
		t.Cleanup(c.servers[i].Close)
		addrs = append(addrs, c.servers[i].Listener.Addr().String())
	}
	// Unblock any handler that is still waiting when the test ends. Otherwise, closing that
	// handler's server would hang after a failed test case.
	t.Cleanup(c.release)
	return c, strings.Join(addrs, ",")
}

// sendEvent sends an event, and keeps the watch open until the client disconnects.
func (c *mockNodes) sendEvent(w http.ResponseWriter, r *http.Request, value any) {
	fmt.Fprintf(w, "retry: 1000\nid: 1\ndata: [{\"kind\":\"event\",\"number\":1,\"values\":[\"%v\"]}]\n\n", value)
	w.(http.Flusher).Flush()
	<-r.Context().Done()
	select {
	case c.watchEnded <- struct{}{}:
	default:
	}
}

// executeBatch responds to a batch request, which has one call per line. The result of each call is
// the number of calls executed so far. A line that starts with "null" gets a bad_argument error.
//
// A call is refused as overloaded if the accept callback returns false for its line. Calls to the
// object "rows" that directly follow a refused call are refused as well.
func (c *mockNodes) executeBatch(w http.ResponseWriter, r *http.Request, accept func(line string) bool) {
	body, _ := io.ReadAll(r.Body)
	var out strings.Builder
	refused := false
	for line := range strings.Lines(string(body)) {
		if refused = (refused && strings.Contains(line, "rows")) || !accept(line); refused {
			out.WriteString(refusal("overloaded", 503, "false"))
		} else if strings.HasPrefix(line, "null") {
			out.WriteString(refusal("bad_argument", 400, "false"))
		} else {
			fmt.Fprintf(&out, "{\"values\":[%d]}\n", c.executed.Add(1))
		}
	}
	io.WriteString(w, out.String())
}

func refusal(code string, status int, happened string) string {
	return fmt.Sprintf("{\"code\":%q,\"status\":%d,\"detail\":\"a text\",\"happened\":%s}\n", code, status, happened)
}

// runtimeCases lists test cases for the TypeScript and Python clients in situations that are rare
// with real nodes. Each case gives the mock nodes' behaviour, a program in each language, and the
// expected output.
var runtimeCases = []struct {
	name, ts, py string
	serve        mockHandler
	servesProbes bool // see withoutProbes
	want         string
}{
	{
		name: "a worker waits for room, but not for a method's own budget",
		ts: `const { consumeQueue } = await import("./syncsh.js");
console.warn = (text) => console.log(text.replace("syncsh: ", ""));
await consumeQueue(cluster, "queue", () => {}).catch((e) => console.log(e.message))`,
		py: `import logging, syncsh
logging.getLogger("syncsh").addFilter(lambda record: print(record.getMessage()))
try:
    next(iter(syncsh.Consumer(cluster, "queue")))
except SyncshError as e:
    print(e)`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path != "/v1/calls": // a worker that may not watch polls sooner
				w.WriteHeader(http.StatusForbidden)
				io.WriteString(w, refusal("denied", 403, "false"))
			case c.calls.Load() <= 2:
				io.WriteString(w, strings.Replace(refusal("budget", 422, "false"), "a text", "queue:reserve_once: state quota exceeded", 1))
			default:
				io.WriteString(w, refusal("budget", 422, "false"))
			}
		},
		want: "queue: the state quota is full; waiting for room to reserve a job\nbudget: a text",
	},
	{
		name: "a proxy's 404 ends only a stream that has not begun",
		ts: `console.log(await cluster.events("t", 0).next().catch((e) => e.code));
const events = cluster.events("t", 0);
console.log((await events.next()).value.values[0])`,
		py: `print(pool.submit(next, cluster.events("t", 0)).exception().code)
print(next(cluster.events("t", 0))["values"][0])`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			switch c.executed.Add(1) {
			case 1, 3, 4:
				http.NotFound(w, r)
			case 2:
				io.WriteString(w, "id: 0\n\n")
			default:
				c.sendEvent(w, r, "resumed")
			}
		},
		want: "not_found\nresumed",
	},
	{
		name: "a line separator in an event",
		ts:   `console.log((await cluster.events("t").next()).value.values[0])`,
		py:   `print(next(cluster.events("t"))["values"][0])`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			c.sendEvent(w, r, "a\u2028b\u2029c")
		},
		want: "a\u2028b\u2029c",
	},
	{
		name: "a submitted call fails, and its future is never read",
		py: `import gc, logging
logging.getLogger("syncsh").addFilter(lambda record: print(record.getMessage()))
futures = [cluster.submit(object, "m") for object in ("read", "raised", "unread")]
futures[0].exception()
pool.submit(futures[1].result).exception()
cluster.close()
del futures
gc.collect()`,
		serve: func(_ *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			io.WriteString(w, strings.Repeat(refusal("script", 422, "false"), strings.Count(string(body), `"m"`)))
		},
		want: "a submitted call to unread failed, and its future was never read: script: a text",
	},
	{
		name: "an unread future is still referenced at exit",
		py: `import logging, threading, time
logging.getLogger("syncsh").addFilter(lambda record: print(record.getMessage()))
future = cluster.submit("unread", "m")
threading.Thread(target=lambda kept: time.sleep(600), args=[future], daemon=True).start()
raise SystemExit`,
		serve: func(_ *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, refusal("script", 422, "false"))
		},
		want: "a submitted call to unread failed, and its future was never read: script: a text",
	},
	{
		name: "an empty target",
		ts: `process.env.SYNCSH_CONNECT = "";
for (const target of ["", undefined]) {
  try { new Cluster(target) } catch (e) { console.log(e.message.slice(-15)) }
}`,
		py: `import os
os.environ["SYNCSH_CONNECT"] = ""
for target in "", None:
    try:
        Cluster(target)
    except ValueError as e:
        print(str(e)[-15:])`,
		serve: func(*mockNodes, int, http.ResponseWriter, *http.Request) {},
		want:  "no node address\nno node address",
	},
	{
		name: "a client stays with its first cluster, and its worker and watch end when only another responds",
		ts: `const { consumeQueue } = await import("./syncsh.js");
const brief = new Cluster(undefined, { timeout: 2000 });
const watch = brief.watch("counter");
await watch.next();
console.log(await brief.call("counter", "inc", []));
const report = (e) => console.log(e.code, e.detail);
await Promise.all([consumeQueue(brief, "queue", () => {}).catch(report), watch.next().catch(report)]);`,
		py: `import syncsh
brief = Cluster(timeout=2)
watch = brief.watch("counter")
next(watch)
print(brief.call("counter", "inc", []))
for each in watch, syncsh.Consumer(brief, "queue"):
    try:
        next(iter(each))
    except SyncshError as e:
        print(e.code, e.detail)`,
		// The first node serves the watch. Only the second serves a call, and then the cluster is gone.
		serve: func(c *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
			switch named := r.Header.Get("Syncsh-Cluster"); {
			case named == "" && r.URL.Path != "/v1/calls":
				w.Header().Set("Syncsh-Cluster", "first")
				io.WriteString(w, "id: 1\ndata: [{\"kind\":\"event\",\"number\":1,\"values\":[]}]\n\n")
			case named == "first" && node == 1 && r.URL.Path == "/v1/calls" && c.executed.Load() == 0:
				c.executeBatch(w, r, func(string) bool { return true })
			default:
				w.Header().Set("Syncsh-Cluster", "other")
				w.WriteHeader(http.StatusServiceUnavailable)
				io.WriteString(w, refusal("no_leader", 503, "false"))
			}
		},
		want: "1\ndenied a text\ndenied a text",
	},
	{
		name: "a client learns its cluster late from a node that had none",
		ts: `for (let i = 0; i < 8; i++) await cluster.call("counter", "inc", []);
console.log(await cluster.call("counter", "inc", []));`,
		py: `for _ in range(8):
    cluster.call("counter", "inc")
print(cluster.call("counter", "inc"))`,
		serve: func(c *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
			c.servers[node].Config.SetKeepAlivesEnabled(true)
			w.Header().Set("Content-Type", "application/x-ndjson") // as a node does, so that Content-Length comes last
			named := r.Header.Get("Syncsh-Cluster")
			if c.executed.Add(1) > 5 && named == "" {
				w.Header().Set("Syncsh-Cluster", "first")
			}
			fmt.Fprintf(w, "{\"values\":[%q]}\n", named)
		},
		want: "first",
	},
	{
		name: "an outage is no final error because another cluster has responded before it",
		ts: `const brief = new Cluster(undefined, { timeout: 1000 });
await brief.call("counter", "inc", []).catch((e) => console.log(e.status >= 503));`,
		py: `try:
    Cluster(timeout=1).call("counter", "inc")
except SyncshError as e:
    print(str(e.status >= 503).lower())`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, _ *http.Request) {
			if c.executed.Add(1) > 1 {
				panic(http.ErrAbortHandler)
			}
			w.Header().Set("Syncsh-Cluster", "other")
			w.WriteHeader(http.StatusServiceUnavailable)
			io.WriteString(w, refusal("no_leader", 503, "false"))
		},
		want: "true",
	},
	{
		name: "each warning is logged once, up to a limit",
		ts: `const logged = [];
console.warn = (text) => logged.push(text);
for (let i = 0; i < 3; i++) await cluster.call("o", "m", []);
console.log(logged.length, logged[0], logged[1], logged.at(-1))`,
		py: `import logging
logged = []
logging.getLogger("syncsh").addFilter(lambda record: logged.append("syncsh: " + record.getMessage()))
for _ in range(3):
    cluster.call("o", "m")
print(len(logged), logged[0], logged[1], logged[-1])`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, _ *http.Request) {
			warnings := `"same"`
			for i := range 60 {
				warnings += fmt.Sprintf(`,"w%d.%d"`, c.calls.Load(), i)
			}
			fmt.Fprintf(w, "{\"values\":[1],\"index\":1,\"warnings\":[%s,\"same\"]}\n", warnings)
		},
		want: "100 syncsh: same syncsh: w1.0 syncsh: w2.38; further warnings are not shown",
	},
	{
		name: "watches at a node that says nothing",
		ts:   `console.log(...(await Promise.all([1, 2, 3].map(() => cluster.events("t").next()))).map((e) => e.value.values[0]))`,
		py:   `print(*pool.map(lambda _: next(cluster.events("t"))["values"][0], range(3)))`,
		serve: func(c *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
			if node == 0 {
				<-r.Context().Done()
				return
			}
			c.sendEvent(w, r, node)
		},
		want: "1 1 1",
	},
	{
		name: "an error that is a proxy's",
		ts:   `console.log((await cluster.events("t").next()).value.values[0])`,
		py:   `print(next(cluster.events("t"))["values"][0])`,
		serve: func(c *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
			if node == 0 {
				w.WriteHeader(http.StatusBadGateway)
				io.WriteString(w, `{"message":"no upstream"}`)
				return
			}
			c.sendEvent(w, r, node)
		},
		want: "1",
	},
	{
		name: "two calls",
		ts:   `console.log(await cluster.call("o", "m", []), await cluster.call("o", "m", []))`,
		py:   `print(cluster.call("o", "m"), cluster.call("o", "m"))`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, "{\"values\":[%d]}\n", c.calls.Load())
		},
		want: "1 2",
	},
	{
		name: "a node that is gone, and a session too",
		ts:   `console.log(await cluster.call("o", "m", []), await cluster.call("o", "m", []))`,
		py:   `print(cluster.call("o", "m"), cluster.call("o", "m"))`,
		serve: func(c *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
			if node > 0 && strings.HasPrefix(r.Header.Get("Idempotency-Key"), "1.") {
				io.WriteString(w, refusal("session", 409, "null"))
				return
			}
			if node == 0 {
				c.servers[0].Listener.Close()
			}
			fmt.Fprintf(w, "{\"values\":[%d]}\n", node)
		},
		want: "0 1",
	},
	{
		name: "a batch without an answer, then without a session",
		ts: `for (const { reason, value } of await Promise.allSettled([cluster.call("o", "m", []), cluster.call("o", "m", [])]))
	console.log(reason?.code, reason?.happened ?? "unknown", value, reason?.message.endsWith("; outcome unknown"))`,
		py: `
calls = together([], [])
for e in [c.exception() or c.result() for c in calls]:
    print(e.code, "unknown" if e.happened is None else e.happened, "undefined", str(str(e).endswith("; outcome unknown")).lower())`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, _ *http.Request) {
			switch c.calls.Load() {
			case 1:
				panic(http.ErrAbortHandler)
			case 2:
				io.WriteString(w, refusal("session", 409, "null")+refusal("no_leader", 503, "false"))
			default:
				io.WriteString(w, "{\"values\":[\"twice\"]}\n")
			}
		},
		want: "session unknown undefined false\nno_leader unknown undefined true",
	},
	{
		name: "a large call",
		ts:   `console.log(await cluster.call("o", "m", ["x".repeat(2e6)]))`,
		py:   `print(cluster.call("o", "m", "x" * 2_000_000))`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			time.Sleep(5 * time.Second) // simulate a slow upload
			fmt.Fprintf(w, "{\"values\":[%d]}\n", c.calls.Load())
		},
		want: "1",
	},
	{
		name: "a large result",
		ts:   `console.log(await cluster.query("o", "m", []))`,
		py:   `print(cluster.query("o", "m"))`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, "{\"values\":[\"%d", c.calls.Load())
			for range 6 {
				w.(http.Flusher).Flush()
				time.Sleep(time.Second)
				io.WriteString(w, "x")
			}
			io.WriteString(w, "\"]}\n")
		},
		want: "1xxxxxx",
	},
	{
		name: "a watch that is stopped while it waits",
		ts: `
const watch = cluster.events("t");
await watch.next();
const waits = watch.next();
await watch.return();
console.log((await waits).done ? "end" : "more", await cluster.call("o", "m", []))`,
		py: `
watch = cluster.events("t")
next(watch)
waits = pool.submit(next, watch, "end")
time.sleep(0.5)
watch.close()
print(waits.result(), cluster.call("o", "m"))`,
		serve: func(c *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/calls" {
				c.sendEvent(w, r, "")
				return
			}
			<-c.watchEnded
			fmt.Fprintf(w, "{\"values\":[%d]}\n", node)
		},
		want: "end 0",
	},
	{
		name: "a node gets a third of the timeout",
		ts:   `console.log(await new Cluster(undefined, 6000).query("o", "m", []))`,
		py:   `print(Cluster(timeout=6).query("o", "m"))`,
		serve: func(_ *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			timeout, _ := time.ParseDuration(r.URL.Query().Get("timeout"))
			fmt.Fprintf(w, "{\"values\":[%q]}\n", timeout)
		},
		want: "2s",
	},
	{
		name: "a proxy with a small limit for bodies",
		ts:   `console.log((await Promise.all([1, 2, 3, 4].map(() => cluster.call("o", "m", ["x".repeat(900)])))).join(" "))`,
		py: `
calls = together(*[["x" * 900]] * 4)
print(*(c.result() for c in calls))`,
		serve: func(_ *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			if r.ContentLength > 1000 {
				http.Error(w, "<html>", http.StatusRequestEntityTooLarge)
				return
			}
			io.WriteString(w, "{\"values\":[1]}\n")
		},
		want: "1 1 1 1",
	},
	{
		name: "calls keep their order when a proxy's limit splits their batch, and one that is too large fails alone",
		ts: `
const calls = [400, 400, 400, 2000, 10, 400, 400].map((size) => cluster.call("o", "m", ["x".repeat(size)]));
console.log(...(await Promise.all(calls.map((call) => call.catch((e) => e.status)))))`,
		py: `
calls = together(*[["x" * size] for size in (400, 400, 400, 2000, 10, 400, 400)])
print(*(call.exception().status if call.exception() else call.result() for call in calls))`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			if r.ContentLength > 1000 {
				http.Error(w, "<html>", http.StatusRequestEntityTooLarge)
				return
			}
			body, _ := io.ReadAll(r.Body)
			for range strings.Lines(string(body)) {
				fmt.Fprintf(w, "{\"values\":[%d]}\n", c.executed.Add(1))
			}
		},
		want: "1 2 3 413 4 5 6",
	},
	{
		name: "a call that is refused delays only later calls to its object",
		ts: `
const rows = [1, 2].map((n) => cluster.call("rows", "m", [n]));
await new Promise((resolve) => setTimeout(resolve));
console.log(await cluster.call("other", "m", [0]), ...(await Promise.all([...rows, cluster.call("rows", "m", [3])])))`,
		py: `
rows = together([1], [2], object="rows")
rows.append(cluster.submit("rows", "m", 3))
print(cluster.submit("other", "m", 0).result(), *(r.result() for r in rows))`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			c.executeBatch(w, r, func(line string) bool { return strings.Contains(line, "other") || c.executed.Load() > 0 })
		},
		want: "1 2 3 4",
	},
	{
		name: "pipelined calls keep their order behind a slow batch",
		ts: `
const calls = Array.from({ length: 3000 }, (_, i) => cluster.call("o" + (i >> 9), "m", []));
console.log((await Promise.all(calls)).every((n, i) => n === i + 1))`,
		py: `
calls = [cluster.submit(f"o{i >> 9}", "m") for i in range(3000)]
print(str([c.result() for c in calls] == list(range(1, 3001))).lower())`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.Header.Get("Idempotency-Key"), "1.1") {
				// After a short wait, a client lets calls to other objects overtake a stalled
				// batch. Delay the first batch for longer than that wait.
				time.Sleep(300 * time.Millisecond)
			}
			c.executeBatch(w, r, func(string) bool { return true })
		},
		want: "true",
	},
	{
		name: "a query overtakes a slow one, in its batch and after it",
		ts: `
const slow = cluster.query("o", "slow", []);
console.log(await cluster.query("o", "quick", []), await cluster.query("o", "last", []), await slow)`,
		py: `
send = gather(cluster, "query")
slow, quick = cluster._submit_query("o", "slow"), cluster._submit_query("o", "quick")
send()
print(quick.result(), cluster.query("o", "last"), slow.result())`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "last") {
				io.WriteString(w, "{\"values\":[2]}\n")
				c.release()
				return
			}
			io.WriteString(w, "{\"values\":[1],\"position\":1}\n")
			w.(http.Flusher).Flush()
			select {
			case <-c.released:
				io.WriteString(w, "{\"values\":[3],\"position\":0}\n")
			case <-r.Context().Done():
			}
		},
		want: "1 2 3",
	},
	{
		name: "a call after events() waits for the subscription",
		ts: `
const events = cluster.events("t");
console.log(await cluster.call("o", "m", []), (await events.next()).value.values[0])`,
		py: `
import asyncio
async def main():
    events = cluster.events("t")
    print(await cluster.acall("o", "m"), (await events.__anext__())["values"][0])
asyncio.run(main())`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/calls" {
				c.executeBatch(w, r, func(string) bool { return true })
				return
			}
			time.Sleep(300 * time.Millisecond)
			c.sendEvent(w, r, c.executed.Add(1))
		},
		want: "2 1",
	},
	{
		name: "a deadline ends a call that waits behind another",
		ts: `
void cluster.call("o", "m", []);
await new Promise((resolve) => setTimeout(resolve));
await cluster.call("o", "m", [], 1, 200).catch((e) => console.log(e.code, e.happened))`,
		py: `
together([])
time.sleep(0.1)
while not cluster._sender("write")._dispatcher._stalled:
    time.sleep(0.01)
cluster.timeout = 0.2
e = cluster.submit("o", "m").exception()
print(e.code, str(e.happened).lower())`,
		serve: func(_ *mockNodes, _ int, _ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		},
		want: "timeout false",
	},
	{
		name: "large batches take turns, in order",
		py: `
futures = together(*[()] * 3000)
print([f.result() for f in futures] == list(range(1, 3001)))`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			c.executeBatch(w, r, func(string) bool { return true })
		},
		want: "True",
	},
	{
		name: "results held for the next batch don't wait for its response",
		py: `
futures = together(*[()] * 400)
print(futures[249].result(), futures[250].done())`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			if c.executed.Load() == 0 {
				c.executeBatch(w, r, func(string) bool { return true })
				return
			}
			io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		},
		want: "250 False",
	},
	{
		name: "a mirror whose load is interrupted, and which resumes without one",
		ts: `
const m = await cluster.mirror("o");
while (m.index < 2) await new Promise((resolve) => setTimeout(resolve, 10));
console.log(m.value.join())`,
		py: `
m = cluster.mirror("o")
while m.index < 2:
    time.sleep(0.01)
print(*m.value, sep=",")`,
		serve: func(_ *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Last-Event-ID") != "" {
				io.WriteString(w, "id: c.2\n"+`data: [{"kind":"progress","index":2,"elapsed":0,"stream":"third"}]`+"\n\n")
				return
			}
			io.WriteString(w, "id: c.1\n"+`data: [{"kind":"load","stream":"first","value":[1,2]},{"kind":"progress","index":1,"elapsed":0}]`+"\n\n")
			io.WriteString(w, `data: [{"kind":"load","stream":"second","value":[]}]`+"\n\n")
		},
		want: "1,2",
	},
	{
		name: "a batch's lines name their users",
		ts: `
const users = [cluster.actingAs("ann"), cluster, cluster.actingAs(" é%")];
console.log(...(await Promise.all(users.map((user) => user.call("o", "m", [])))))`,
		py: `
send = gather(cluster, "write")
futures = [user.submit("o", "m") for user in (cluster.acting_as("ann"), cluster, cluster.acting_as(" é%"))]
send()
print(*(future.result() for future in futures))`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			for lines := json.NewDecoder(r.Body); lines.More(); {
				var line []any
				lines.Decode(&line)
				fmt.Fprintf(w, "{\"values\":[\"%d%s:%v\"]}\n", c.calls.Load(), r.Header.Get("Syncsh-As"), line[0])
			}
		},
		want: "1:map[as:ann] 1:o 1:map[as: é%]",
	},
	{
		name: "a user's call to an object overtakes another user's",
		ts: `
const slow = cluster.actingAs("ann").call("o", "m", []);
await new Promise((resolve) => setTimeout(resolve));
console.log(await cluster.actingAs("ben").call("o", "m", []), await slow)`,
		py: `
slow = pool.submit(cluster.acting_as("ann").submit, "o", "m").result()
while not cluster._sender("write")._dispatcher._stalled:
    time.sleep(0.01)
print(cluster.acting_as("ben").call("o", "m"), slow.result())`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			switch r.Header.Get("Syncsh-As") {
			case "ann":
				<-c.released
			case "ben":
				defer c.release()
			}
			c.executeBatch(w, r, func(string) bool { return true })
		},
		want: "1 2",
	},
	{
		name: "a call stays with the visitor for whom it began",
		ts: `
let visitor = "ann", offline = false, refused = () => {};
const realFetch = fetch;
globalThis.fetch = async (url, init) => {
  if (offline) throw (refused(), new TypeError("offline"));
  return realFetch(url, { ...init, headers: { ...init.headers, "Syncsh-As": visitor } });
};
const call = (c = cluster) => c.call("o", "m", []).catch((e) => e.code + ":" + e.happened);
async function acrossLogin(next, c) {
  offline = true;
  const result = call(c);
  await new Promise((resolve) => (refused = resolve));
  await new Promise((resolve) => setTimeout(resolve, 300));
  [visitor, offline] = [next, false];
  return result;
}
console.log(await call(), await acrossLogin("ann"), await acrossLogin("bob"), await call());
console.log(await call(cluster.actingAs("bob")), await call(cluster.actingAs("ann")), await acrossLogin("cat", new Cluster()));`,
		serve: func(_ *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			visitor := r.Header.Get("Syncsh-As")
			if expected := r.Header.Get("If-Acting-For"); expected != "" && expected != visitor {
				refuseWith(w, 403, "denied", "meant for another user")
				return
			}
			fmt.Fprintf(w, "{\"values\":[%q]}\n", visitor)
		},
		want: "ann ann denied:null bob\nbob denied:false denied:false",
	},
	{
		name: "a renewal waits for a slow node while it tries the others",
		ts:   `console.log(await cluster._call("renewal", ["o", "m"], 1, 9000, 9000))`,
		py:   `print(cluster._run(["o", "m"], "renewal", 1, 9))`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			first := c.executed.Add(1) == 1
			io.Copy(io.Discard, r.Body)
			if !first {
				c.release()
				<-r.Context().Done()
				return
			}
			<-c.released
			io.WriteString(w, "{\"values\":[\"first\"]}\n")
		},
		want: "first",
	},
	{
		name: "a renewal passes a frozen node",
		ts:   `console.log(await cluster._call("renewal", ["o", "m"], 1, 9000, 9000))`,
		py:   `print(cluster._run(["o", "m"], "renewal", 1, 9))`,
		serve: func(_ *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			if node == 0 {
				<-r.Context().Done()
				return
			}
			io.WriteString(w, "{\"values\":[\"next\"]}\n")
		},
		want: "next",
	},
	{
		name: "calls that the link has no room for fail with no effect, and small ones pass them",
		ts: `
const large = [];
for (let i = 0; i < 20; i++, await new Promise((resolve) => setTimeout(resolve))) {
  large.push(cluster.call("o" + i, "m", ["x".repeat(100_000)], 1, i ? 2000 : 20_000).catch((e) => e.happened));
}
console.log(await cluster.call("small", "m", []), (await Promise.all(large.slice(1))).filter((happened) => happened === false).length)`,
		py: `
import asyncio
async def main():
    large = []
    for i in range(20):
        large.append(asyncio.ensure_future(cluster.acall(f"o{i}", "m", "x" * 100_000)))
        await asyncio.sleep(0)
        cluster.timeout = 2
    cluster.timeout = 20
    print(await cluster.acall("small", "m"), sum(e.happened is False for e in await asyncio.gather(*large[1:], return_exceptions=True)))
asyncio.run(main())`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			if r.ContentLength < 1000 {
				c.executeBatch(w, r, func(string) bool { return true })
				return
			}
			io.Copy(io.Discard, r.Body)
			for ; r.Context().Err() == nil; time.Sleep(100 * time.Millisecond) { // a response that takes forever to arrive
				io.WriteString(w, " ")
				w.(http.Flusher).Flush()
			}
		},
		want: "1 19",
	},
	{
		name: "a node has to respond before the earliest deadline of a batch",
		ts: `
const lone = new Cluster(process.env.SYNCSH_CONNECT.split(",")[0]);
const [early, late] = [3000, 60_000].map((timeout) => lone.call("o", "m", [], 1, timeout));
console.log(await early, await late)`,
		py: `
lone = Cluster(cluster.nodes[0])
send = gather(lone, "write")
calls = [lone._sender("write").submit(lone._new_call(["o", "m"], 1, timeout)) for timeout in (3, 60)]
send()
print(*(call.result() for call in calls))`,
		serve: func(_ *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			if timeout, _ := time.ParseDuration(r.URL.Query().Get("timeout")); timeout >= 3*time.Second {
				refuseWith(w, 400, "bad_argument", "the first call would expire in flight")
				return
			}
			io.WriteString(w, strings.Repeat("{\"values\":[\"soon\"]}\n", 2))
		},
		want: "soon soon",
	},
	{
		name: "a mirror whose first request is slow to arrive",
		ts:   `console.log((await cluster.mirror("o", { maxStaleness: 1000 })).value)`,
		py:   `print(cluster.mirror("o", max_staleness=1).snapshot()[0])`,
		serve: func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			value := "resumed"
			if r.Header.Get("Last-Event-ID") != "c.1" {
				value = "first"
				time.Sleep(1500 * time.Millisecond)
			}
			arrived := time.Now()
			fmt.Fprintf(w, "data: [{\"kind\":\"load\",\"index\":1,\"stream\":\"s\",\"value\":%q}]\n\n", value)
			for ; r.Context().Err() == nil; time.Sleep(100 * time.Millisecond) {
				fmt.Fprintf(w, "id: c.1\ndata: [{\"kind\":\"progress\",\"index\":1,\"elapsed\":%d}]\n\n", time.Since(arrived).Milliseconds())
				w.(http.Flusher).Flush()
			}
		},
		want: "resumed",
	},
	{
		name: "an error's index and traceback",
		ts:   `await cluster.call("o", "m", []).catch((e) => console.log(e.index, e.traceback))`,
		py:   `e = pickle.loads(pickle.dumps(cluster.submit("o", "m").exception())); print(e.index, e.traceback)`,
		serve: func(_ *mockNodes, _ int, w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, refusal("script", 422, `false,"index":7,"traceback":"o.lua:3"`))
		},
		want: "7 o.lua:3",
	},
	{
		name: "ready waits for the subscription, and raises its error",
		py: `
import asyncio
async def main():
    try:
        await cluster.events("secret").ready()
    except SyncshError as e:
        print(e.code)
    events = cluster.events("t")
    await events.ready()
    await events.ready()
    print((await events.__anext__())["number"])
asyncio.run(main())`,
		serve: func(_ *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Get("topic") == "secret" {
				w.WriteHeader(http.StatusForbidden)
				io.WriteString(w, refusal("denied", 403, "false"))
				return
			}
			io.WriteString(w, "id: 7\ndata: [{\"number\":7}]\n\n")
		},
		want: "denied\n7",
	},
	{
		name: "subscriptions are spread over the nodes that are ready",
		ts: `
const nodes = process.env.SYNCSH_CONNECT.replaceAll("127.0.0.1", "node.test"), used = new Set(), { fetch } = globalThis;
globalThis.fetch = (url, init) => {
  if (url.includes("/v1/stream")) used.add(nodes.split(",").findIndex((node) => url.includes(node + "/")));
  return fetch(url.replace("node.test", "127.0.0.1"), init);
};
for (let i = 0; i < 20 || used.size < 2; i++) await new Cluster(nodes, 60_000).mirror("o").catch(() => {});
console.log([...used].sort().join(" "));`,
		py: `
import http.client, syncsh
nodes, used, stream = os.environ["SYNCSH_CONNECT"].replace("127.0.0.1", "node.test"), set(), syncsh._Link.stream
def recorded(link, request):
    if request.url.startswith("stream"):
        used.add(nodes.split(",").index(link._node))
    return stream(link, request)
syncsh._Link.stream = recorded
syncsh._Nodes.connect = lambda _, host, timeout: http.client.HTTPConnection(host.replace("node.test", "127.0.0.1"), timeout=timeout)
clients = 0
while (clients := clients + 1) < 20 or len(used) < 2:
    try:
        Cluster(nodes, timeout=60).mirror("o")
    except SyncshError:
        pass
print(*sorted(used))`,
		serve: func(_ *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/readyz" {
				w.WriteHeader(http.StatusForbidden)
				io.WriteString(w, refusal("denied", 403, "false"))
			} else if node == 2 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		},
		servesProbes: true,
		want:         "0 1",
	},
	{
		name: "an error from another process",
		py: `
try:
    cluster.call("o", "m")
except SyncshError as e:
    e = pickle.loads(pickle.dumps(e))
    print(e, e.code, e.happened)`,
		serve: func(_ *mockNodes, _ int, w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, refusal("script", 422, "false"))
		},
		want: "script: a text script False",
	},
	{
		name: "an error from another copy of the client",
		ts: `
const { SyncshError } = await import("./syncsh.js?another");
class Special extends SyncshError {}
const e = await cluster.call("o", "m", []).catch((e) => e);
console.log(e.constructor === SyncshError, e instanceof SyncshError, e instanceof Special, new Special(e) instanceof Special);
console.log(...[new Error(), { ...e }, null].map((other) => other instanceof SyncshError))`,
		serve: func(_ *mockNodes, _ int, w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, refusal("script", 422, "false"))
		},
		want: "false true false true\nfalse false false",
	},
}

const (
	// Node.js loads its fetch at the first use. On a busy host, that would use up a short timeout.
	tsHead = `import { Cluster } from "./syncsh.js";
await globalThis.fetch("data:,");
const cluster = new Cluster(undefined, 20_000);
`
	tsFoot = "\nprocess.exit();\n"
	pyHead = `import os, pickle, time
from concurrent.futures import Future, ThreadPoolExecutor
from syncsh import Cluster, SyncshError
cluster, pool = Cluster(timeout=20), ThreadPoolExecutor()
def gather(client, kind):  # returns a function that sends the calls since then in one batch
    sender = client._sender(kind)
    sender.hold_until(gate := Future())
    def send():
        while sender._dispatcher._inbox:  # it would send those that it has seen so far
            time.sleep(0.001)
        gate.set_result(None)
    return send
def together(*calls, object="o"):  # in one batch
    send = gather(cluster, "write")
    futures = [cluster.submit(object, "m", *args) for args in calls]
    send()
    return futures
`
	pyFoot = "\nos.sys.stdout.flush()\nos._exit(0)\n"
)

// TestRuntimes checks how the generated TypeScript and Python clients handle nodes that are down,
// slow or behind a proxy.
func TestRuntimes(t *testing.T) {
	dir := writeRuntimes(t)
	for _, c := range runtimeCases {
		for command, program := range map[string]string{"node": c.ts, "python3": c.py} {
			if program == "" {
				continue
			}
			t.Run(c.name+"/"+command, func(t *testing.T) {
				t.Parallel()
				serve := c.serve
				if !c.servesProbes {
					serve = withoutProbes(serve)
				}
				_, connect := startMockNodes(t, serve)
				if out := runClient(t, dir, command, program, "SYNCSH_CONNECT="+connect); out != c.want {
					t.Errorf("it prints\n%s\nwant\n%s", out, c.want)
				}
			})
		}
	}
}

// writeRuntimes returns a directory with both clients, for runClient.
func writeRuntimes(t *testing.T) (dir string) {
	const esbuild = "../../.ci/node_modules/.bin/esbuild"
	requirePrograms(t, "node", "python3", esbuild)
	dir = t.TempDir()
	for name, text := range map[string]string{"syncsh.ts": joinTypeScript(typescriptModules + " " + typescript.helpers), "syncsh.py": joinPython(pythonModules + " " + python.helpers), "package.json": `{"type":"module"}`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command(esbuild, "--target=es2022", "--outdir="+dir, filepath.Join(dir, "syncsh.ts")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return dir
}

// runClient runs a program with the command node or python3, and returns its output.
func runClient(t *testing.T, dir, command, program string, env ...string) string {
	t.Helper()
	args := []string{"--input-type=module", "-e", tsHead + program + tsFoot}
	if command == "python3" {
		args = []string{"-c", pyHead + program + pyFoot}
	}
	ctx, cancel := context.WithTimeout(t.Context(), wiretest.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, command, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return strings.TrimSpace(string(out))
}

// A generated Python client joins the modules in one file, where a second definition of a name would
// silently replace the first.
func TestPythonModulesShareNoName(t *testing.T) {
	definition := regexp.MustCompile(`(?m)^(?:def |async def |class )(\w+)|^(\w+)(?::[^=\n]+)? = `)
	definedIn := map[string]string{}
	for module := range strings.FieldsSeq(pythonModules + " " + python.helpers) {
		for _, match := range definition.FindAllStringSubmatch(source(pythonRuntime+module+".py"), -1) {
			name := match[1] + match[2]
			if other, taken := definedIn[name]; taken && other != module && name != "__all__" {
				t.Errorf("%s.py and %s.py both define %s", other, module, name)
			}
			definedIn[name] = module
		}
	}
}
