package shell

import (
	"context"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

// watchCluster is a fake cluster whose watches deliver the events that the test
// sends.
type watchCluster struct {
	*shelltest.Cluster
	events   chan client.WatchEvent
	requests chan client.WatchOptions
	failures chan error
}

func (w *watchCluster) Watch(ctx context.Context, o client.WatchOptions) iter.Seq2[client.WatchEvent, error] {
	return func(yield func(client.WatchEvent, error) bool) {
		w.requests <- o
		o.OnStart(1, 0)
		for {
			select {
			case e := <-w.events:
				if !yield(e, nil) {
					return
				}
			case err := <-w.failures:
				yield(client.WatchEvent{}, err)
				return
			case <-ctx.Done():
				return
			}
		}
	}
}

// A Lua watch has a method "wait", which blocks until the watch receives an update, the watch is
// stopped, or the timeout expires. The method must return at once if an update has already arrived.
// If the watch has failed, the method must return after a short pause, so that a script's loop
// polls instead of hanging or spinning.
func TestWatchWait(t *testing.T) {
	w := &watchCluster{shelltest.New(), make(chan client.WatchEvent), make(chan client.WatchOptions, 9), make(chan error)}
	out := shelltest.NewBuffer()
	s := New(Config{Cluster: w, Out: out, Err: out})
	defer s.Close()
	ctx := context.Background()
	run := func(src, want string) {
		t.Helper()
		if err := s.Input(ctx, "input", 1, src); err != nil {
			t.Fatalf("%s: %v", src, err)
		}
		if got := out.Take(); got != want {
			t.Errorf("%s: printed %q, want %q", src, got, want)
		}
	}
	run(`n = watch({object = kv, path = {"data", "a b", 3}})`, "")
	if o := <-w.requests; o.Object != "kv" || len(o.Path) != 3 || o.Path[1] != "a b" || o.Path[2] != int64(3) {
		t.Errorf("asked for %+v", o)
	}
	run("n:wait(0) print(n.value, n.stopped, n)", "nil\tfalse\twatch of kv.data[\"a b\"][3]\n")
	w.events <- client.WatchEvent{Kind: client.WatchValue, Index: 4, Value: int64(7)}
	run("n:wait() print(n.value, n.index, n.blind)", "7\t4\tfalse\n")
	ended := make(chan error)
	go func() { ended <- s.Input(ctx, "input", 1, "waiting = true n:wait() print('woken', n.value)") }()
	w.events <- client.WatchEvent{Kind: client.WatchChanged, Index: 5, Changes: []client.Change{{Removed: true}}}
	if err := <-ended; err != nil || out.Take() != "woken\tnil\n" {
		t.Errorf("not woken: %v", err)
	}
	go func() {
		ended <- s.Input(ctx, "input", 1, "after(0, function() n:stop() end) n:wait() print(n.stopped)")
	}()
	if err := <-ended; err != nil || out.Take() != "true\n" {
		t.Errorf("not stopped: %v", err)
	}
	run("n:wait(math.huge) print('still')", "still\n")

	// If the underlying watch fails, the Lua method wait must return instead of hanging. The
	// watch's field "blind" must then be true, meaning that no more updates will arrive. Its field
	// "stopped" must remain false.
	run(`n = watch("kv.data")`, "")
	<-w.requests
	go func() { ended <- s.Input(ctx, "input", 1, "n:wait(1000) n:wait(1000) print(n.stopped, n.blind)") }()
	w.failures <- ErrClosed
	if err := <-ended; err != nil || out.Take() != "false\ttrue\n" {
		t.Errorf("a watch that failed: %v", err)
	}
	// This is a lower bound, so a busy host can't make the check fail.
	began := time.Now()
	run("n:wait(1000) n:wait(1000)", "")
	if took := time.Since(began); took < 2*lookMin {
		t.Errorf("two waits on a failed watch took only %v", took)
	}
	if err := s.Input(ctx, "input", 1, `watch({object = 1, path = {}})`); err == nil {
		t.Error("no object, no error")
	}
}

// countingClient is a client that counts the requests that it sends.
type countingClient struct {
	*client.Client
	requests atomic.Int64
}

func (c *countingClient) Do(op wire.Op, mode wire.Mode, timeout time.Duration, payload []byte, done func(command.Result, error)) {
	c.requests.Add(1)
	c.Client.Do(op, mode, timeout, payload, done)
}

// A client waits for a job from a built-in queue, or for a built-in lock. It must not poll: it
// sends no requests while it waits. It must still resume when the job or lock becomes available.
func TestWaitingSendsNoRequests(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		ctx := context.Background()
		c := &countingClient{Client: newLibraryClient(t)}
		out := shelltest.NewBuffer()
		s := New(Config{Cluster: c, Out: out, Err: out})
		defer s.Close()
		if err := s.Input(ctx, "input", 1, `semaphore:configure("s", 1) lock:acquire("l", "a", 60) rwlock:acquire("l", "a", "write", 60) semaphore:acquire("s", "a", 60)`); err != nil {
			t.Fatal(err)
		}
		for _, k := range []struct{ wait, release string }{
			{`queue:take().value`, `queue:put(5)`},
			{`pqueue:take().value`, `pqueue:put(5)`},
			{`lock:hold("l", "b", 60, nil, 60).token > 0 and 5`, `lock:release("l", "a")`},
			{`rwlock:hold("l", "b", "read", 60, nil, 60).token > 0 and 5`, `rwlock:release("l", "a")`},
			{`semaphore:hold("s", "b", 60, nil, 60).token > 0 and 5`, `semaphore:release("s", "a")`},
			{`barrier:wait("b", "one", 2, 60) and 5`, `barrier:arrive("b", "two", 2, 60)`},
			{`(function()
			election:stand("o", "a", 60)
			local won = false
			local h = election:campaign("o", "b", 2, function() won = true end)
			while not won do sleep(0.01) end
			return h:resign() and 5
		end)()`, `election:resign("o", "a")`},
		} {
			ended := make(chan error)
			before := c.requests.Load()
			go func() { ended <- s.Input(ctx, "input", 1, k.wait) }()
			// Wait until the script has established its watch.
			awaitCondition(t, func() bool {
				n := make(chan bool)
				s.sched.post(func() {
					established := false
					for w := range s.work.watches {
						established = established || (len(w.news.waiting) > 0 && w.index > 0)
					}
					n <- established
				})
				return <-n
			})
			asked := c.requests.Load() - before
			if err := s.Input(ctx, "input", 1, "sleep(0.6)"); err != nil {
				t.Fatal(err)
			}
			if more := c.requests.Load() - before - asked; more != 0 {
				t.Errorf("%s asked %d times, and %d times more while it waited", k.wait, asked, more)
			}
			out.Take()
			if err := s.Input(ctx, "input", 1, k.release+" nothing = nil"); err != nil {
				t.Fatal(err)
			}
			if err := <-ended; err != nil {
				t.Errorf("%s: %v", k.wait, err)
			}
			if got := out.Take(); !strings.Contains(got, "5") {
				t.Errorf("%s gave %q", k.wait, got)
			}
		}
	})
}

// newLibraryClient starts a node, deploys the built-in queues, locks and other coordination
// objects, and returns a client of that node.
func newLibraryClient(t *testing.T) *client.Client {
	t.Helper()
	c := cluster.Start(t, 1, nil).Dial(client.Config{})
	cluster.DeployBuiltins(t, c, "queue", "pqueue", "lock", "rwlock", "semaphore", "barrier", "election")
	return c
}

// When a client dies while it holds a lock or a job, a waiting client takes over once the TTL has
// expired.
func TestWaitersTakeOverAfterTTL(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		ctx := context.Background()
		out := shelltest.NewBuffer()
		s := New(Config{Cluster: newLibraryClient(t), Out: out, Err: out})
		defer s.Close()
		for _, src := range []string{
			`lock:acquire("l", "dead", 0.5) rwlock:acquire("l", "dead", "write", 0.5) semaphore:configure("s", 1) semaphore:acquire("s", "dead", 0.5)`,
			`queue:put("job") queue:reserve(0.5) pqueue:put("job") pqueue:reserve(0.5)`,
			`print(lock:hold("l", "b", 60, nil, 60).token > 0, rwlock:hold("l", "b", "read", 60, nil, 60).token > 0, semaphore:hold("s", "b", 60, nil, 60).token > 0)`,
			`print(queue:take().value, pqueue:take(60).value)`,
			`print(barrier:wait("b", "one", 2, 0.5))`,
		} {
			if err := s.Input(ctx, "input", 1, src); err != nil {
				t.Fatalf("%s: %v", src, err)
			}
		}
		if got := out.Take(); !strings.HasPrefix(got, "true\ttrue\ttrue\njob\tjob\nfalse\t") {
			t.Errorf("printed %q", got)
		}
	})
}

// awaitCondition waits until ok returns true.
func awaitCondition(t *testing.T, ok func() bool) {
	t.Helper()
	for began := time.Now(); !ok(); time.Sleep(time.Millisecond) {
		if time.Since(began) > 30*time.Second {
			t.Fatal("not settled in 30 s")
		}
	}
}
