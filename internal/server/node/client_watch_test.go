package node

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/watch"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

const tallyScript = `local T = object "tally"
function T:init() self.value, self.data = 0, {colour = "red"} end
function T.replicated:inc() self.value = self.value + 1; emit("inc", self.value) return self.value end
function T.replicated:put(k, v) self.data[k] = v end
function T.replicated:fail() self.value = -1; emit("inc", -1); error("no") end
function T.replicated:shout(n, text) emit("shout", n, text) end
`

// watcher runs a client's watch in the background, and lets a test read the watch's events one at a
// time.
type watcher struct {
	t      *testing.T
	events chan client.WatchEvent
	errs   chan error // the error that ended the watch
	cancel context.CancelFunc
	done   chan struct{}
}

func watchAt(t *testing.T, cl *client.Client, o client.WatchOptions) *watcher {
	ctx, cancel := context.WithCancel(context.Background())
	w := &watcher{t, make(chan client.WatchEvent), make(chan error, 1), cancel, make(chan struct{})}
	go func() {
		defer close(w.done)
		for e, err := range cl.Watch(ctx, o) {
			if err != nil {
				w.errs <- err
				return
			}
			select {
			case w.events <- e:
			case <-ctx.Done():
				return
			}
		}
	}()
	t.Cleanup(w.stop)
	return w
}

func (w *watcher) stop() { w.cancel(); <-w.done }

func (w *watcher) next() client.WatchEvent {
	w.t.Helper()
	select {
	case e := <-w.events:
		return e
	case err := <-w.errs:
		w.t.Fatalf("the watch ended: %v", err)
	case <-time.After(patience):
		w.t.Fatalf("nothing told for %v", patience)
	}
	return client.WatchEvent{}
}

func (w *watcher) nextValue() client.WatchEvent {
	w.t.Helper()
	e := w.next()
	if e.Kind != client.WatchValue {
		w.t.Fatalf("%v at %d, want a picture", e.Kind, e.Index)
	}
	return e
}

// failure returns the error that ended the watch.
func (w *watcher) failure() error {
	w.t.Helper()
	select {
	case e := <-w.events:
		w.t.Fatalf("%v at %d, want an error", e.Kind, e.Index)
	case err := <-w.errs:
		return err
	case <-time.After(patience):
		w.t.Fatalf("nothing told for %v", patience)
	}
	return nil
}

func deployTally(t *testing.T, cl *client.Client) {
	t.Helper()
	if _, _, err := cl.Deploy(context.Background(), []command.Script{{Name: "tally.lua", Source: tallyScript}}); err != nil {
		t.Fatal(err)
	}
}

// startTallyNode starts a single-node cluster and deploys "tally", a test object with a counter, a
// map and events. It returns the node and a connected client.
func startTallyNode(t *testing.T, cfg Config) (*Node, *client.Client) {
	t.Helper()
	cfg.Name, cfg.Single = "solo", true
	n := startNode(t, cfg)
	await(t, n)
	cl := dial(t, n)
	deployTally(t, cl)
	t.Cleanup(func() { cl.Close(); n.Kill() })
	return n, cl
}

// checkCounts reads updates from a watch of the test counter, or of the "inc" events that the
// counter emits. The updates must carry the consecutive values from+1, from+2, ..., to.
func (w *watcher) checkCounts(from, to int64) {
	index, lagged := uint64(0), 0
	for v := from; v < to; {
		e := w.next()
		var got any
		switch e.Kind {
		case client.WatchEmitted:
			got = e.Event.Values[0]
		case client.WatchChanged:
			got = e.Changes[0].Value
			if len(e.Changes) != 1 {
				w.t.Errorf("%d changes of one call", len(e.Changes))
			}
		case client.WatchLagged:
			lagged++
			continue
		default:
			w.t.Errorf("%v at %d", e.Kind, e.Index)
			return
		}
		if v++; got != v || e.Index <= index {
			w.t.Errorf("%v at %d after %d at %d", got, e.Index, v-1, index)
			return
		}
		index = e.Index
	}
}

func hasValue(e client.WatchEvent, want int64) bool {
	return (e.Kind == client.WatchValue && e.Value == want) || (e.Kind == client.WatchChanged && e.Changes[0].Value == want)
}

// The leader dies while clients increment a counter. The test checks three watches.
//
// A watch of the counter on a follower must see every increment once and in order.
//
// A watch of the counter's events on the leader must resume on another node, and also see every
// increment once and in order.
//
// A watch of the counter on the leader must get a new initial value from another node, and never go
// back to an older value.
func TestWatchCluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const clients, callsPerClient = 4, 60
		ctx := context.Background()
		nodes, addrs := startThree(t, func(_ int, cfg *Config) { cfg.Data, cfg.Durability = "", "memory" })
		cl, err := client.Dial(ctx, client.Config{Addrs: addrs, Timeout: patience, Dial: memnet.Dialer(t)})
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		deployTally(t, cl)
		s, err := cl.Status(ctx)
		if err != nil {
			t.Fatal(err)
		}
		leader, follower := 0, 0
		for i, n := range s.Nodes {
			if n.Role == "leader" {
				leader = i
			} else {
				follower = i
			}
		}
		killed := make(chan struct{})
		dialNode := func(i int) *client.Client { // returns a client that uses node i until the leader is killed
			dial := func(ctx context.Context, addr string) (net.Conn, error) {
				if addr != addrs[i] { // block dials to the other nodes until the leader is killed
					select {
					case <-killed:
					case <-ctx.Done():
					}
				}
				return memnet.Dialer(t)(ctx, addr)
			}
			cl, err := client.Dial(ctx, client.Config{Addrs: []string{addrs[i], addrs[(i+1)%3], addrs[(i+2)%3]}, Timeout: patience, Dial: dial})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { cl.Close() })
			return cl
		}
		value := client.WatchOptions{Object: "tally", Path: []any{"value"}}
		onFollower := watchAt(t, dialNode(follower), value)
		onLeader := watchAt(t, dialNode(leader), value)
		events := watchAt(t, dialNode(leader), client.WatchOptions{Topic: "inc", Resume: true})
		if e := onFollower.nextValue(); e.Value != int64(0) || e.Index == 0 {
			t.Fatalf("picture %v at %d", e.Value, e.Index)
		}
		onLeader.nextValue()

		var load, watching sync.WaitGroup
		halfway := make(chan struct{}, clients)
		for range clients {
			load.Go(func() {
				cl := dialNode(follower)
				for i := range callsPerClient {
					if i == callsPerClient/2 {
						halfway <- struct{}{}
					}
					// Hold back the last call until the leader is killed, so that the watches see a
					// change after the failover.
					if i == callsPerClient-1 {
						<-killed
					}
					if _, err := cl.Call(ctx, "tally", "inc"); err != nil {
						t.Error(err)
					}
					if _, err := cl.Call(ctx, "tally", "fail"); client.CodeOf(err) != client.CodeScript {
						t.Errorf("fail: %v", err)
					}
				}
			})
		}
		watching.Go(func() { onFollower.checkCounts(0, clients*callsPerClient) })
		watching.Go(func() { events.checkCounts(0, clients*callsPerClient) })
		watching.Go(func() {
			last, initialValues := int64(0), 0
			for last < clients*callsPerClient {
				e := onLeader.next()
				switch {
				case e.Kind == client.WatchValue && e.Value.(int64) >= last:
					initialValues++
					last = e.Value.(int64)
				case e.Kind == client.WatchChanged && hasValue(e, last+1):
					last++
				default:
					t.Errorf("%v %+v after %d", e.Kind, e, last)
					return
				}
			}
			if initialValues == 0 {
				t.Error("no picture at another node")
			}
		})
		for range clients {
			<-halfway
		}
		nodes[leader].Kill()
		close(killed)
		load.Wait()
		watching.Wait()
		// The surviving nodes still retain all events, so a new watch can replay them from the start.
		replay := watchAt(t, dialNode(follower), client.WatchOptions{Topic: client.TopicAll, Resume: true})
		replay.checkCounts(0, clients*callsPerClient)
	})
}

// TestWatchPaths watches a whole object, a path within it, and a path that does not exist. It
// checks the updates when a value is set or removed, and when the object is dropped and deployed
// again. It also checks the errors for invalid watch options.
func TestWatchPaths(t *testing.T) {
	_, cl := startTallyNode(t, Config{})
	ctx := context.Background()
	colour := watchAt(t, cl, client.WatchOptions{Object: "tally", Path: []any{"data", "colour"}})
	none := watchAt(t, cl, client.WatchOptions{Object: "tally", Path: []any{"none", 1, "x"}})
	all := watchAt(t, cl, client.WatchOptions{Object: "tally"})
	if e := colour.nextValue(); e.Value != "red" {
		t.Errorf("picture %v", e.Value)
	}
	if e := none.nextValue(); e.Value != nil {
		t.Errorf("picture %v", e.Value)
	}
	if e := all.nextValue(); fmt.Sprint(e.Value) != "map[data:map[colour:red] value:0]" {
		t.Errorf("picture %v", e.Value)
	}
	for _, v := range []any{"blue", nil} {
		if _, err := cl.Call(ctx, "tally", "put", "colour", v); err != nil {
			t.Fatal(err)
		}
		for w, path := range map[*watcher]string{colour: "[]", all: "[data colour]"} {
			e := w.next()
			if c := e.Changes[0]; e.Kind != client.WatchChanged || len(e.Changes) != 1 || fmt.Sprint(c.Path) != path || c.Value != v || c.Removed != (v == nil) {
				t.Errorf("%v %+v", e.Kind, e)
			}
		}
	}
	if err := cl.Drop(ctx, "tally"); err != nil {
		t.Fatal(err)
	}
	if e := all.next(); len(e.Changes) != 1 || !e.Changes[0].Removed || len(e.Changes[0].Path) != 0 {
		t.Errorf("%+v", e)
	}
	deployTally(t, cl)
	if e := all.next(); len(e.Changes) != 1 || fmt.Sprint(e.Changes[0].Value) != "map[data:map[colour:red] value:0]" {
		t.Errorf("%+v", e)
	}
	for _, k := range []struct {
		o    client.WatchOptions
		code client.Code
		text string
	}{
		{client.WatchOptions{}, client.CodeBadArgument, "an object or a topic"},
		{client.WatchOptions{Object: "a", Topic: "b"}, client.CodeBadArgument, "an object or a topic"},
		{client.WatchOptions{Object: "nobody"}, client.CodeNotFound, `no object "nobody"`},
		{client.WatchOptions{Object: "tally", Path: []any{[]any{1}}}, client.CodeBadArgument, "a key is a string, a number or a boolean"},
		{client.WatchOptions{Object: "tally", Path: make([]any, 101)}, client.CodeBadArgument, "101 keys"},
		{client.WatchOptions{Object: "tally", Resume: true, From: 1 << 40}, client.CodeBadArgument, "no index 1099511627776 yet"},
		{client.WatchOptions{Topic: "inc", Resume: true, From: 1 << 40}, client.CodeBadArgument, "no index 1099511627776 yet"},
	} {
		if err := watchAt(t, cl, k.o).failure(); client.CodeOf(err) != k.code || !strings.Contains(err.Error(), k.text) {
			t.Errorf("%+v: %v", k.o, err)
		}
	}
}

// A client that stops reading its watches must not delay any call. When the client reads again,
// each watch must report that it lagged. A watch of a state path then continues with a new initial
// value, whereas a watch of events continues where it left off.
func TestWatchLagged(t *testing.T) {
	effort.Long(t)
	n, cl := startTallyNode(t, Config{})
	ctx := context.Background()
	pathWatch := watchAt(t, cl, client.WatchOptions{Object: "tally", Path: []any{"data", "x"}})
	topicWatch := watchAt(t, cl, client.WatchOptions{Topic: "shout", Resume: true})
	pathWatch.nextValue()
	// Wait for a first event, to be sure that the topic watch has started. A watch that started
	// after the calls below would fetch their events at its own pace, and never lag.
	if _, err := cl.Call(ctx, "tally", "shout", -1, ""); err != nil {
		t.Fatal(err)
	}
	topicWatch.next()
	const calls, size = 200, 60_000
	text := strings.Repeat("x", size)
	for i := range calls {
		if _, err := cl.Call(ctx, "tally", "put", "x", fmt.Sprint(i, text)); err != nil {
			t.Fatal(err)
		}
		if _, err := cl.Call(ctx, "tally", "shout", i, text); err != nil {
			t.Fatal(err)
		}
	}
	if b := n.holders.responses.Load() + n.holders.watches.Load(); b > 2*watch.BacklogBytes {
		t.Errorf("%d bytes wait for two clients", b)
	}
	next, lagged := 0, false
	for want := func() string { return fmt.Sprint(next, text) }; ; next++ {
		e := pathWatch.next()
		if lagged = e.Kind == client.WatchLagged; lagged {
			break
		}
		if e.Kind != client.WatchChanged || e.Changes[0].Value != want() {
			t.Fatalf("%v at %d, want change %d", e.Kind, e.Index, next)
		}
	}
	if next == 0 || next >= calls {
		t.Errorf("lagged at change %d of %d", next, calls)
	}
	if e := pathWatch.nextValue(); e.Value != fmt.Sprint(calls-1, text) {
		t.Errorf("another picture: %.10v", e.Value)
	}
	lagged = false
	for i := int64(0); i < calls; {
		e := topicWatch.next()
		if e.Kind == client.WatchLagged {
			lagged = true
			continue
		}
		if e.Kind != client.WatchEmitted || e.Event.Values[0] != i {
			t.Fatalf("%v at %d, want event %d", e.Kind, e.Index, i)
		}
		i++
	}
	if !lagged {
		t.Error("the watch of the topic was not told that it lagged")
	}
	// If a change is too large to send, the watch must report that it lagged. It must never receive
	// only part of the change.
	if _, err := cl.Call(ctx, "tally", "put", "x", strings.Repeat("x", 2<<20)); err != nil {
		t.Fatal(err)
	}
	if e := pathWatch.next(); e.Kind != client.WatchLagged {
		t.Errorf("%v at %d, want lagged", e.Kind, e.Index)
	}
	if e := pathWatch.nextValue(); len(e.Value.(string)) != 2<<20 {
		t.Error("another picture")
	}
}

// If the node's goroutine that distributes changes to watches falls behind, every watch must report
// that it lagged, which means that it has missed changes.
func TestWatchDistributorLags(t *testing.T) {
	hold := make(chan struct{})
	n, cl := startTallyNode(t, Config{onWatchTasks: func() { <-hold }})
	release := sync.OnceFunc(func() { close(hold) })
	t.Cleanup(release)
	place := watchAt(t, cl, client.WatchOptions{Object: "tally", Path: []any{"data", "x"}})
	place.nextValue()
	const limit = 100_000
	n.holders.watches.limit.Store(limit)
	text := strings.Repeat("x", 1000)
	for i := range 40 {
		if _, err := cl.Call(context.Background(), "tally", "put", "x", fmt.Sprint(i, text)); err != nil {
			t.Fatal(err)
		}
	}
	if b := n.holders.watches.Load(); b > limit/3 {
		t.Errorf("%d bytes of news", b)
	}
	release()
	for next := 0; ; next++ {
		e := place.next()
		if e.Kind == client.WatchLagged {
			break
		}
		if e.Kind != client.WatchChanged || e.Changes[0].Value != fmt.Sprint(next, text) {
			t.Fatalf("%v at %d, want change %d", e.Kind, e.Index, next)
		}
	}
	place.nextValue()
}

// A watch of events can start with the next event, or replay the events after a given log index.
// The node must refuse a replay if it no longer retains all events after that index.
func TestWatchEvents(t *testing.T) {
	_, cl := startTallyNode(t, Config{})
	ctx := context.Background()
	const retainedEvents = 2500 // more events than fit in one response
	if err := cl.SetSetting(ctx, "events", retainedEvents); err != nil {
		t.Fatal(err)
	}
	var calls sync.WaitGroup
	for range 8 {
		calls.Go(func() {
			for range (retainedEvents + 500) / 8 {
				if _, err := cl.Call(ctx, "tally", "inc"); err != nil {
					t.Error(err)
				}
			}
		})
	}
	calls.Wait()
	w := watchAt(t, cl, client.WatchOptions{Topic: "inc", Resume: true})
	err := w.failure()
	var oldestCursor uint64
	_, text, _ := strings.Cut(err.Error(), "the oldest valid cursor is index ")
	if _, serr := fmt.Sscan(text, &oldestCursor); serr != nil || client.CodeOf(err) != client.CodeNotFound {
		t.Fatalf("a watch that begins too early: %v", err)
	}
	w = watchAt(t, cl, client.WatchOptions{Topic: "inc", Resume: true, From: oldestCursor})
	first := w.next()
	if first.Index <= oldestCursor {
		t.Errorf("event at %d, asked for those behind %d", first.Index, oldestCursor)
	}
	newEventsWatch := watchAt(t, cl, client.WatchOptions{Topic: "inc"})
	other := watchAt(t, cl, client.WatchOptions{Topic: "other", Resume: true, From: oldestCursor})
	w.checkCounts(first.Event.Values[0].(int64), (retainedEvents+500)/8*8)
	// Unlike a watch of the state, a watch of events gets no initial value, so the test can't tell
	// when the watch has started. Keep making calls until the first new event arrives.
	var e client.WatchEvent
	for received := false; !received; {
		if _, err := cl.Call(ctx, "tally", "inc"); err != nil {
			t.Fatal(err)
		}
		select {
		case e = <-newEventsWatch.events:
			received = true
		case <-time.After(TickInterval):
		}
	}
	if v := e.Event.Values[0].(int64); v <= (retainedEvents+500)/8*8 || e.Event.Object != "tally" || e.Event.Topic != "inc" {
		t.Errorf("first event from now on: %+v", e)
	}
	select {
	case e := <-other.events:
		t.Errorf("event of another topic: %+v", e)
	default:
	}
}

// A watch that starts while calls are in flight gets its initial value first, and
// then every change without a gap.
func TestWatchStartsWithoutGap(t *testing.T) {
	effort.Long(t)
	const watchCount = 150
	n, cl := startTallyNode(t, Config{})
	var dials atomic.Int64
	watching, err := client.Dial(context.Background(), client.Config{Addrs: []string{"solo"}, Timeout: patience,
		Dial: func(ctx context.Context, _ string) (net.Conn, error) { dials.Add(1); return n.Dial(ctx) }})
	if err != nil {
		t.Fatal(err)
	}
	defer watching.Close()
	stop := make(chan struct{})
	var calls sync.WaitGroup
	for range 8 {
		calls.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if _, err := cl.Call(context.Background(), "tally", "inc"); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range watchCount {
		w := watchAt(t, watching, client.WatchOptions{Object: "tally"})
		e := w.nextValue()
		last, ok := e.Value.(map[string]any)["value"].(int64)
		for range 3 {
			e := w.next()
			if last++; !ok || !hasValue(e, last) {
				t.Fatalf("%+v, want %d", e, last)
			}
		}
		w.stop()
	}
	close(stop)
	calls.Wait()
	// Expect one connection for the client and one for each watch. Any more would mean that the
	// client reconnected, which it does when a node violates the protocol.
	if d := dials.Load(); d != 1+watchCount {
		t.Errorf("%d connections for %d watches", d, watchCount)
	}
}

// A follower's state is corrupted, and then repaired with a snapshot from the leader. A watch on
// that follower must get a new initial value after the repair, and then see later changes.
func TestWatchAfterStateRepair(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ctx := context.Background()
		nodes, corrupters, cl := startWithCorrupters(t, "memory")
		s, err := cl.Status(ctx)
		if err != nil {
			t.Fatal(err)
		}
		bad := 0
		for i, n := range s.Nodes {
			if n.Role == "follower" {
				bad = i
			}
		}
		direct := dial(t, nodes[bad])
		defer direct.Close()
		w := watchAt(t, direct, client.WatchOptions{Object: "counter", Path: []any{"value"}})
		w.nextValue()
		corrupters[bad].armed.Store(true)
		calls := int64(0)
		inc := func() {
			calls++
			if _, err := cl.Call(ctx, "counter", "inc"); err != nil {
				t.Fatal(err)
			}
		}
		inc()
		if e := w.next(); !hasValue(e, 1000) {
			t.Fatalf("%+v, want the wrong value", e)
		}
		close(corrupters[bad].release)
		e := w.nextValue()
		if e.Value != calls {
			t.Fatalf("picture %v after %d calls", e.Value, calls)
		}
		inc()
		if e := w.next(); !hasValue(e, calls) {
			t.Errorf("%+v, want %d", e, calls)
		}
	})
}

// Once a watch has ended, neither the client nor the node may keep any goroutine or other resource
// for it.
func TestWatchLeaks(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent()) // ignore goroutines left by earlier tests
	n := startNode(t, Config{Name: "solo", Single: true})
	await(t, n)
	cl := dial(t, n)
	deployTally(t, cl)
	for range 20 {
		for e, err := range cl.Watch(context.Background(), client.WatchOptions{Object: "tally"}) {
			if err != nil || e.Kind != client.WatchValue {
				t.Fatal(e, err)
			}
			break
		}
	}
	deadline := time.Now().Add(patience)
	for (n.watches.Len() != 0 || n.holders.responses.Load() != 0 || n.holders.watches.Load() != 0) && time.Now().Before(deadline) {
		time.Sleep(TickInterval)
	}
	if n.watches.Len() != 0 || n.holders.responses.Load() != 0 || n.holders.watches.Load() != 0 {
		t.Errorf("%d watches and %d+%d bytes are left", n.watches.Len(), n.holders.responses.Load(), n.holders.watches.Load())
	}
	cl.Close()
	stop(t, n)
}
