package node

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// callCounts looks up a method in the call statistics. It returns the total number of calls, the
// number that failed, and the number whose latency was recorded.
func callCounts(t *testing.T, stats *wire.Calls, object, method string) (calls, failed, withLatency uint64) {
	t.Helper()
	for _, c := range stats.Counts {
		if c.Object != object || c.Method != method {
			continue
		}
		var buckets [wire.LatencyBuckets]uint64
		if err := wire.AddLatency(&buckets, c.Latency); err != nil {
			t.Fatal(err)
		}
		for _, n := range buckets {
			withLatency += n
		}
		return c.Calls, c.Failed, withLatency
	}
	return 0, 0, 0
}

// Each call is counted once, on the node that its client is connected to,
// however it reached the leader.
func TestCallsAreCounted(t *testing.T) {
	ctx := context.Background()
	_, addrs := startThree(t, func(_ int, cfg *Config) { cfg.Data = "" })
	var clients []*client.Client
	for _, addr := range addrs {
		cl, err := client.Dial(ctx, client.Config{Addrs: []string{addr}, Timeout: patience})
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		clients = append(clients, cl)
	}
	deployNamed(t, clients[0], "store.lua", store)
	for i, cl := range clients {
		for k := range 10 * (i + 1) {
			if _, err := cl.Call(ctx, "store", "set", "k", k); err != nil {
				t.Fatal(err)
			}
		}
		for range 3 {
			if _, err := cl.Query(ctx, "store", "get", "k"); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := cl.Get(ctx, "store", "data", "k"); err != nil {
			t.Fatal(err)
		}
		if _, err := cl.Call(ctx, "store", "nothing"); client.CodeOf(err) != client.CodeNotFound {
			t.Fatal(err)
		}
		if _, err := cl.Call(ctx, "store", "set", nil, 1); client.CodeOf(err) != client.CodeScript {
			t.Fatal(err)
		}
	}
	s, err := clients[1].StatusWithCalls(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for i, n := range s.Nodes {
		if n.Calls == nil {
			t.Fatalf("%s tells nothing of its calls", n.Name)
		}
		for _, want := range []struct {
			method        string
			calls, failed uint64
		}{{"set", uint64(10*(i+1) + 1), 1}, {"get", 3, 0}, {"", 1, 0}} {
			calls, failed, timed := callCounts(t, n.Calls, "store", want.method)
			if calls != want.calls || failed != want.failed || timed != calls {
				t.Errorf("%s store:%s: %d calls, %d failed, %d timed; want %d, %d", n.Name, want.method, calls, failed, timed, want.calls, want.failed)
			}
		}
		if calls, failed, _ := callCounts(t, n.Calls, "", ""); calls != 1 || failed != 1 {
			t.Errorf("%s: %d calls of what is not there, %d failed", n.Name, calls, failed)
		}
		if f := n.Calls.Failed; len(f) != 2 || f[0].Code != "script" || f[1].Code != "not_found" || f[1].Method != "nothing" || f[1].Message == "" {
			t.Errorf("%s: failed calls %+v", n.Name, f)
		}
		if l := len(n.Calls.Slowest); l != min(10*(i+1)+6, slowKept) {
			t.Errorf("%s: %d slowest calls", n.Name, l)
		}
	}
	if s, err := clients[0].Status(ctx); err != nil || s.Nodes[0].Calls != nil {
		t.Errorf("a status that did not ask has calls, %v", err)
	}
}

// singleCallRequest returns a slice with one request, which calls the given method. Unlike a real
// request, it is not tied to a client connection.
func singleCallRequest(id uint64, object, method string) []request {
	return []request{{req: wire.Request{ID: id, Op: wire.OpPropose, Payload: command.AppendCall(nil, 1, id, object, method, nil)}}}
}

// recordCall adds one finished call to the call statistics c, as if the call had the given start
// time, duration and encoded result.
func recordCall(c *calls, object, method string, start, duration time.Duration, result []byte) {
	inFlight := &openCalls{}
	c.begin(inFlight, c.arrive(nil, singleCallRequest(7, object, method), start))
	call, _ := inFlight.take(7)
	c.end(&call, result, start+duration)
}

var (
	okResult          = command.AppendOK(nil, 9, nil)
	scriptErrorResult = command.AppendError(nil, 9, command.CodeScript, strings.Repeat("ä", 1000), "", nil)
	notFoundResult    = command.AppendError(nil, 9, command.CodeNotFound, "no such method", "", nil)
)

// The number of per-method counters is limited. To stay within the limit, a node creates no counter
// for a method that does not exist, and reuses the counters of idle methods.
func TestCallCountersAreBounded(t *testing.T) {
	c := newCalls()
	for i := range 2 * callKeysMax {
		recordCall(c, "nobody", fmt.Sprintf("m%d", i), time.Second, time.Millisecond, notFoundResult)
	}
	if r := c.report(time.Second); len(r.Counts) != 1 || r.Counts[0].Calls != 2*callKeysMax {
		t.Fatalf("names that are not there have %d counters", len(r.Counts))
	}
	for i := range callKeysMax + 10 {
		recordCall(c, "o", fmt.Sprintf("m%d", i), time.Second, time.Millisecond, okResult)
	}
	r := c.report(time.Second)
	if others, _, _ := callCounts(t, r, "", ""); len(r.Counts) != callKeysMax+1 || others != 2*callKeysMax+10 {
		t.Fatalf("%d counters, %d others", len(r.Counts), others)
	}
	// Advance the time through three sweeps, the periodic checks for idle methods. The first sweep
	// only starts tracking which methods are idle. The second frees the counters of those methods,
	// which makes room for the method "late".
	for sweep := range time.Duration(3) {
		now := (sweep + 2) * callSweep
		recordCall(c, "o", "m0", now, time.Millisecond, okResult)
		recordCall(c, "o", "late", now, time.Millisecond, okResult)
	}
	r = c.report(5 * callSweep)
	if late, _, _ := callCounts(t, r, "o", "late"); late != 2 {
		t.Errorf("a new method has %d calls, want those behind the sweep", late)
	}
	if first, _, _ := callCounts(t, r, "o", "m0"); first != 4 {
		t.Errorf("a method that is in use has %d calls", first)
	}
	if len(r.Counts) != 3 {
		t.Errorf("%d counters are left", len(r.Counts))
	}
	all := r.Dropped
	for _, n := range r.Counts {
		all = append(all, n.Latency...)
	}
	timed := uint64(0)
	for i := 1; i < len(all); i += 2 {
		timed += all[i]
	}
	if want := uint64(3*callKeysMax + 10 + 6); timed != want {
		t.Errorf("%d latencies are left of %d", timed, want)
	}
}

// A node's list of its slowest calls must keep each call for one minute and no longer.
func TestSlowestCalls(t *testing.T) {
	c := newCalls()
	for i := range 100 {
		took := time.Duration(i*37%100) * time.Millisecond
		recordCall(c, "o", "m", time.Duration(i)*time.Millisecond, took, okResult)
	}
	r := c.report(time.Second)
	if len(r.Slowest) != slowKept {
		t.Fatalf("%d calls", len(r.Slowest))
	}
	for i, s := range r.Slowest {
		if s.Micros != int64(99-i)*1000 || s.Object != "o" || s.Method != "m" || s.Code != "ok" {
			t.Errorf("call %d: %+v", i, s)
		}
	}
	recordCall(c, "o", "quick", 2*time.Minute, time.Microsecond, okResult)
	if r := c.report(2 * time.Minute); len(r.Slowest) != 1 || r.Slowest[0].Method != "quick" {
		t.Errorf("after two minutes: %+v", r.Slowest)
	}
}

// The most recent failed calls are kept, newest first. Their messages are
// truncated at a character boundary.
func TestFailedCalls(t *testing.T) {
	c := newCalls()
	// Attach timings to an error result, as a node does for a call made after ".time on" in the
	// REPL.
	resultWithTimings, err := command.AppendTimed(nil, scriptErrorResult, command.Times{Queue: 1})
	if err != nil {
		t.Fatal(err)
	}
	for i := range failedKept + 5 {
		result := scriptErrorResult
		if i%2 == 1 {
			result = resultWithTimings
		}
		recordCall(c, "o", fmt.Sprintf("m%d", i), time.Duration(i)*time.Second, time.Millisecond, result)
	}
	r := c.report(time.Hour)
	if len(r.Failed) != failedKept {
		t.Fatalf("%d calls", len(r.Failed))
	}
	for i, s := range r.Failed {
		if want := fmt.Sprintf("m%d", failedKept+4-i); s.Method != want || s.Code != "script" {
			t.Errorf("call %d: %+v, want %s", i, s, want)
		}
		if s.Message != strings.Repeat("ä", callTextMax/2)+"..." {
			t.Errorf("message %q", s.Message)
		}
	}
}

// The open calls of a connection (those that have no response yet) may finish in any order. A node
// measures the latency of at most openCallsMax of them at once. Any further call must still be
// added to the call count, although its latency is not measured.
func TestOpenCalls(t *testing.T) {
	c := newCalls()
	recordCall(c, "o", "m", 0, 0, okResult)
	open := &openCalls{}
	const n = openCallsMax + 100
	for id := range uint64(n) {
		c.begin(open, c.arrive(nil, singleCallRequest(id, "o", "m"), 0))
	}
	if len(*open) > openCallsMax {
		t.Fatalf("%d calls are timed at once", len(*open))
	}
	for i := range uint64(n) {
		id := i * 577 % n // visits every id once, out of order, because 577 and n are coprime
		if call, ok := open.take(id); ok {
			if call.id != id {
				t.Fatalf("call %d is taken for %d", call.id, id)
			}
			c.end(&call, okResult, time.Second)
		}
	}
	if calls, _, timed := callCounts(t, c.report(0), "o", "m"); calls != n+1 || timed != openCallsMax+1 {
		t.Errorf("%d calls, %d timed", calls, timed)
	}
	if _, ok := open.take(n - 1); ok {
		t.Error("a call ends twice")
	}
}

// Recording a call in the node's call statistics must not allocate memory.
func TestCountingAllocatesNothing(t *testing.T) {
	stats, inFlight, requests := newWarmCallStats()
	if n := testing.AllocsPerRun(1000, func() { trackOneCall(stats, inFlight, requests) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// newWarmCallStats returns call statistics that need not grow to record another call to the method
// counter:inc. The method already has a call count, and the list of slowest calls is full. The
// other results are an empty list of calls in flight, and a request for that method.
func newWarmCallStats() (*calls, *openCalls, []request) {
	c := newCalls()
	for range slowKept + 1 {
		recordCall(c, "counter", "inc", 0, time.Hour, okResult)
	}
	return c, &openCalls{}, singleCallRequest(3, "counter", "inc")
}

func trackOneCall(c *calls, open *openCalls, burst []request) {
	var room [1]openCall
	arrived := room[:0]
	arrived = c.arrive(arrived[:0], burst, c.now())
	c.begin(open, arrived)
	call, _ := open.take(3)
	c.end(&call, okResult, c.now())
}

func BenchmarkCountCall(b *testing.B) {
	c, open, burst := newWarmCallStats()
	b.ReportAllocs()
	for b.Loop() {
		trackOneCall(c, open, burst)
	}
}

// The record of a call in flight holds truncated copies of the object and method names, so it does
// not keep a large request in memory.
func TestOpenCallsRetainLittleMemory(t *testing.T) {
	c := newCalls()
	arrive := func(object string) (openCall, []byte) {
		req := wire.Request{ID: 1, Op: wire.OpPropose, Payload: command.AppendCall(nil, 0, 0, object, "m", nil)}
		return c.arrive(nil, []request{{nil, req}}, 0)[0], req.Payload
	}
	call, payload := arrive("object")
	clear(payload)
	if object, method := splitNames(call.names); object != "object" || method != "m" {
		t.Errorf("the names became %q and %q with the request's bytes", object, method)
	}
	call, _ = arrive(strings.Repeat("o", callNamesMax))
	if call.names != nil || call.count != &c.other {
		t.Errorf("%d bytes of names are kept", len(call.names))
	}
	c.end(&call, command.AppendError(nil, 0, command.CodeNotFound, "no", "", nil), 0)
	if c.other.failed.Load() != 1 {
		t.Error("not counted")
	}
}
