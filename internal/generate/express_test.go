package generate

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// An echoNode keeps its connections open, and executes each sequence number of a session once. A call returns its
// argument, and its method says how the node responds at first. GET /log lists the executions.
type echoNode struct {
	mu       sync.Mutex
	sessions int
	attempts map[[2]int]int // by session and sequence number
	log      []string       // the arguments, in the order of their execution
	released chan struct{}
}

func startEchoNode(t *testing.T) (connect string) {
	n := &echoNode{attempts: map[[2]int]int{}, released: make(chan struct{})}
	release := sync.OnceFunc(func() { close(n.released) })
	routes := http.NewServeMux()
	routes.HandleFunc("POST /v1/calls", n.serveCalls)
	routes.HandleFunc("GET /release", func(http.ResponseWriter, *http.Request) { release() })
	routes.HandleFunc("POST /v1/session", func(w http.ResponseWriter, _ *http.Request) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.sessions++
		fmt.Fprintf(w, "{\"session\":%d,\"ttl\":3600}\n", n.sessions)
	})
	routes.HandleFunc("GET /log", func(w http.ResponseWriter, _ *http.Request) {
		n.mu.Lock()
		defer n.mu.Unlock()
		json.NewEncoder(w).Encode(n.log)
	})
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	t.Cleanup(release)
	return "SYNCSH_CONNECT=" + server.Listener.Addr().String()
}

func (n *echoNode) serveCalls(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/x-ndjson") // or it would come last, unlike a node's
	var key [2]int
	fmt.Sscanf(r.Header.Get("Idempotency-Key"), "%d.%d", &key[0], &key[1])
	body, _ := io.ReadAll(r.Body)
	var out strings.Builder
	first := map[string]bool{} // the methods that have their first attempt
	for line := range strings.Lines(string(body)) {
		out.WriteString(n.execute(key, line, first))
		key[1]++
	}
	switch {
	case first["lost"]:
		panic(http.ErrAbortHandler)
	case first["garbled"]:
		io.WriteString(w, "{\"values\":[1,],\"index\":1}\n")
		return
	case first["chunked"]:
		w.(http.Flusher).Flush()
	case first["held"], strings.Contains(string(body), "never"):
		<-n.released
	}
	io.WriteString(w, out.String())
}

// execute returns the response to a line.
func (n *echoNode) execute(key [2]int, line string, first map[string]bool) string {
	var call []string
	if err := json.Unmarshal([]byte(line), &call); err != nil || len(call) != 3 {
		return refusal("bad_argument", 400, "false")
	}
	method, argument := call[1], call[2]
	n.mu.Lock()
	defer n.mu.Unlock()
	n.attempts[key]++
	attempt := n.attempts[key]
	first[method] = attempt == 1
	switch {
	case method == "fails":
		return refusal("script", 422, "false")
	case method == "refused" && attempt == 1:
		return refusal("overloaded", 503, "false")
	case method == "lost" && attempt == 2: // so that a program can see the retry
		n.log = append(n.log, argument+" again")
	case attempt == 1, method == "refused" && attempt == 2:
		n.log = append(n.log, argument)
	}
	return fmt.Sprintf("{\"values\":[%q],\"index\":1}\n", argument)
}

// expressHead has what the programs below share. They lengthen the client's time limits, so that a busy host doesn't
// keep the event loop from sending its calls.
const expressHead = `
import asyncio, http.client, json, sys, threading, syncsh
syncsh._NEAR, syncsh._STALL = 60, 0.3
cluster.timeout = 120

def get(path):
    connection = http.client.HTTPConnection(os.environ["SYNCSH_CONNECT"])
    connection.request("GET", path)
    return connection.getresponse().read()

def log():
    return [argument for argument in json.loads(get("/log")) if argument != "warm"]

def block_until_logged(argument):
    while argument not in log():
        time.sleep(0.01)

def start(method, argument):
    return asyncio.ensure_future(cluster.acall("o", method, argument))

async def borrow():  # returns once the event loop has sent a call itself
    for _ in range(2000):
        express = cluster._sender("write")._dispatcher._express
        await cluster.acall("o", "m", "warm")
        if express and express.response is not None and not express._ended:
            return express
        await asyncio.sleep(0.001)  # without a GIL, the next call may come before the dispatcher is idle
    raise AssertionError("the event loop sends no calls")

async def turns(n):
    for _ in range(n):
        await asyncio.sleep(0)

def descriptors():
    return len(os.listdir("/dev/fd"))
`

// While its batches are small and quick, an event loop sends them itself. That must change no guarantee.
func TestPythonExpress(t *testing.T) {
	dir := writeRuntimes(t)
	for _, c := range []struct{ name, program, want string }{
		{"every kind of response, alone and beside a success", `
async def main():
    for method in "m", "fails", "chunked", "lost", "refused", "garbled":
        for others in [], ["m"]:
            await borrow()
            calls = [start(m, f"{method}{len(others)}{i}") for i, m in enumerate([*others, method])]
            print(*[getattr(r, "code", r) for r in await asyncio.gather(*calls, return_exceptions=True)], end=", ")
    print(len(log()) - len(set(log())), "repeated")
asyncio.run(main())`,
			"m00, m10 m11, script, fails10 script, chunked00, chunked10 chunked11, lost00, lost10 lost11, " +
				"refused00, refused10 refused11, garbled00, garbled10 garbled11, 0 repeated"},

		{"a blocked loop delays neither a call nor its retry", `
async def main():
    await borrow()
    unsent = start("m", "unsent")
    await turns(1)
    block_until_logged("unsent")
    print(await unsent)
    await borrow()
    sent = start("lost", "sent")
    await turns(2)
    block_until_logged("sent again")
    print(await sent)
asyncio.run(main())`, "unsent\nsent"},

		{"close() finishes the calls of a stopped loop, and frees everything", `
loop = asyncio.new_event_loop()
before = descriptors()
async def main():
    await borrow()
    sent = start("lost", "sent")
    await turns(2)
    return sent, start("m", "waiting")
calls = loop.run_until_complete(main())
pool.submit(cluster.close).result()
print(sorted(log()), loop.run_until_complete(asyncio.gather(*calls)))
loop.run_until_complete(borrow())
cluster.close()
print(descriptors() - before, [thread for thread in threading.enumerate() if thread.name == "syncsh"])`,
			"['sent', 'sent again', 'waiting'] ['sent', 'waiting']\n0 []"},

		{"an exit handler uses a loop that has stopped during a call", `
import weakref
async def main():
    await borrow()
    sent = start("held", "sent")
    await turns(2)
    return sent
async def finish():
    _, connection = await asyncio.open_connection(*os.environ["SYNCSH_CONNECT"].rsplit(":", 1))
    connection.close()
    get("/release")
    result = await sent
    await borrow()
    cluster.close()
    await turns(3)
    print(result, descriptors() - before)
syncsh._STALL = 60
loop = asyncio.new_event_loop()
before = descriptors()
sent = loop.run_until_complete(main())
weakref.finalize._exitfunc()  # as before a handler that was registered early
loop.run_until_complete(finish())`, "sent 0"},

		{"no call gets the result of a cancelled one", `
async def main():
    await borrow()
    cancelled = start("held", "cancelled")
    await turns(2)
    block_until_logged("cancelled")
    cancelled.cancel()
    await asyncio.sleep(2 * syncsh._STALL)
    get("/release")
    print(*[await start("m", f"next{i}") for i in range(3)])
asyncio.run(main())`, "next0 next1 next2"},

		{"submitted calls and those of tasks keep their order", `
async def main():
    await borrow()
    first = start("held", "1")
    await turns(2)
    second = start("m", "2")
    await turns(1)
    third = cluster.submit("o", "m", "3")
    await asyncio.sleep(2 * syncsh._STALL)
    print(log())
    get("/release")
    print(await first, await second, third.result(), log())
asyncio.run(main())`, "['1']\n1 2 3 ['1', '2', '3']"},

		{"a call times out", `
async def main():
    await borrow()
    cluster.timeout = 1
    began = time.monotonic()
    try:
        await cluster.acall("o", "never", "late")
    except SyncshError as e:
        print(e.code, e.happened, time.monotonic() - began < 60)
asyncio.run(main())`, "timeout None True"},

		{"an exception at any line", atEveryLine + `
def interrupt():
    raise Interruption
asyncio.run(main(interrupt))`, "True True"},

		{"a signal handler's call or close() at any line", atEveryLine + `
def handle():
    assert cluster.call("o", "m", "warm") == "warm"
    cluster.close()
asyncio.run(main(handle))`, "True True"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if got := runClient(t, dir, "python3", expressHead+c.program, startEchoNode(t)); got != c.want {
				t.Errorf("it prints\n%s\nwant\n%s", got, c.want)
			}
		})
	}
}

// atEveryLine calls a function at each line in turn that the event loop runs to send a batch and read its response.
// Both calls of the batch must run once, in order, and return their own results.
const atEveryLine = `
syncsh._STALL, syncsh._EXPRESS_PATIENCE = 0.02, 0.005
class Interruption(Exception):
    pass

def trace(action, lines):  # lines counts down
    def line(frame, event, _):
        if event == "line":
            lines[0] -= 1
            if lines[0] == 0:
                action()
        return line
    def enter(frame, *_):
        caller = frame
        while caller and caller.f_code not in entries:
            caller = caller.f_back
        return line if caller and frame.f_code.co_filename == syncsh.__file__ else None
    entries = syncsh._Express._send.__wrapped__.__code__, syncsh._Express._receive.__wrapped__.__code__
    sys.settrace(enter)

async def main(action):
    asyncio.get_running_loop().set_exception_handler(
        lambda _, context: isinstance(context.get("exception"), Interruption) or print(context))
    made, at = [], 1
    while True:
        express = await borrow()
        pair = [str(len(made)), str(len(made) + 1)]
        made += pair
        lines = [at]
        trace(action, lines)
        results = await asyncio.gather(*[start("m", x) for x in pair], return_exceptions=True)
        sys.settrace(None)
        for x, result in zip(pair, results):
            if getattr(result, "code", None) == "closed":  # it has raced with close(), and had no effect
                made[made.index(x)] = None
            elif result != x:
                print("line", at, "call", x, "returned", repr(result))
        if lines[0] <= 0:
            at += 1
        elif not express._ended and cluster._sender("write")._dispatcher._express is express:
            break
    print(at > 100, log() == [x for x in made if x])
`
