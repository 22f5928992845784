package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/watch"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/raft"
)

const bank = `local B = object "bank"
function B:init() self.pair, self.rows = {a = 100, b = 0}, {} end
function B.replicated:move() local p = self.pair; p.a, p.b = p.a - 1, p.b + 1 return p.b end
function B.replicated:fill(from, to, size) for i = from, to do self.rows["k" .. i] = ("v"):rep(size) end end
function B.replicated:nest() self.rows.list = {}; for i = 1, 9000 do self.rows.list[i] = {n = i} end; self.rows[7] = true end
`

func deployBank(t testing.TB, cl *client.Client) {
	t.Helper()
	if _, _, err := cl.Deploy(t.Context(), []client.Script{{Name: "bank.lua", Source: bank}, {Name: "tally.lua", Source: tallyScript}}); err != nil {
		t.Fatal(err)
	}
}

func mustCall(t testing.TB, cl *client.Client, object, method string, args ...any) []any {
	t.Helper()
	values, err := cl.Call(t.Context(), object, method, args...)
	if err != nil {
		t.Fatal(err)
	}
	return values
}

func mirrorOf(t testing.TB, cl *client.Client, o client.MirrorOptions) *client.Mirror {
	t.Helper()
	m, err := cl.Mirror(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Close)
	return m
}

// delayedWatchConn is a connection that delays a client's request to watch the object "bank". It
// recognizes that request as the first write that contains the object's name.
type delayedWatchConn struct {
	net.Conn
	delay *atomic.Int64
}

func (c delayedWatchConn) Write(p []byte) (int, error) {
	if strings.Contains(string(p), "bank") {
		time.Sleep(time.Duration(c.delay.Swap(0)))
	}
	return c.Conn.Write(p)
}

// A mirror (a client's local copy of an object's state) computes its age from the time when it sent
// its watch request. A delay of that one request must not make the mirror look stale from then on.
func TestMirrorAfterSlowRequest(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, addrs := startThree(t, func(_ int, cfg *Config) { cfg.Data, cfg.Durability = "", "memory" })
		var delay atomic.Int64
		cl, err := client.Dial(t.Context(), client.Config{Addrs: addrs, Timeout: patience, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := memnet.Dialer(t)(ctx, addr)
			return delayedWatchConn{conn, &delay}, err
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		deployBank(t, cl)
		delay.Store(int64(1500 * time.Millisecond))
		// The client counts this delay towards the mirror's age, which then exceeds MaxStaleness by
		// 0.5 s. The client must fix that by sending a new watch request. Without one, the age would
		// fall by only 10 ms per second (the allowance for clock drift), and opening the mirror would
		// take 50 s. The timeout of 30 s makes the test fail in that case.
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		m, err := cl.Mirror(ctx, client.MirrorOptions{Object: "bank", MaxStaleness: time.Second})
		if err != nil {
			t.Fatal(err)
		}
		m.Close()
		if delay.Load() != 0 {
			t.Error("the request was not delayed")
		}
	})
}

// A mirror is a client's local copy of an object's state. It must show all changes of a call at
// once, and reflect the client's own writes. It must never go back to an older state, even if the
// node that serves it dies. Once the object is dropped, reading the mirror must fail.
func TestMirrorCluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes, addrs := startThree(t, func(_ int, cfg *Config) { cfg.Data, cfg.Durability = "", "memory" })
		var dialed atomic.Value
		cl, err := client.Dial(t.Context(), client.Config{Addrs: addrs, Timeout: patience, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			dialed.Store(addr)
			return memnet.Dialer(t)(ctx, addr)
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		deployBank(t, cl)
		m := mirrorOf(t, cl, client.MirrorOptions{Object: "bank", Path: []any{"pair"}, MaxStaleness: -1})
		served := dialed.Load()
		first, last, _ := m.GetWithIndex(t.Context())
		for i := range 40 {
			for j, n := range nodes {
				if i == 20 && addrs[j] == served {
					n.Kill()
				}
			}
			changed := m.Changed()
			b := mustCall(t, cl, "bank", "move")[0].(int64)
			if i%2 == 0 {
				mustCall(t, cl, "tally", "inc")
			}
			got, index, err := m.GetWithIndex(t.Context())
			if want := (map[string]any{"a": 100 - b, "b": b}); err != nil || !reflect.DeepEqual(got, want) || index <= last {
				t.Fatalf("%v at %d after %d, want %v: %v", got, index, last, want, err)
			}
			last = index
			<-changed
		}
		if fmt.Sprint(first) != "map[a:100 b:0]" {
			t.Errorf("a value that was returned has changed to %v", first)
		}
		if err := cl.Drop(t.Context(), "bank"); err != nil {
			t.Fatal(err)
		}
		if _, err := m.Get(t.Context(), "a"); client.CodeOf(err) != client.CodeNotFound {
			t.Errorf("after a drop: %v", err)
		}
		if _, err := cl.Mirror(t.Context(), client.MirrorOptions{Object: "bank"}); client.CodeOf(err) != client.CodeNotFound {
			t.Errorf("of no object: %v", err)
		}
	})
}

// While a mirror is disconnected, its object is dropped and a new object with the same name is
// created. After reconnecting, the mirror must report "not found" instead of following the new
// object.
func TestMirrorMissesADrop(t *testing.T) {
	n := startNode(t, Config{Name: "solo", Single: true})
	defer n.Kill()
	await(t, n)
	admin := dial(t, n)
	defer admin.Close()
	deploy(t, admin)
	var outage sync.Mutex
	var last net.Conn
	cl, err := client.Dial(t.Context(), client.Config{Addrs: []string{"solo:1"}, Timeout: patience, Dial: func(ctx context.Context, _ string) (conn net.Conn, err error) {
		outage.Lock()
		defer outage.Unlock()
		last, err = n.Dial(ctx)
		return last, err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if err := admin.Create(t.Context(), "twice", "counter"); err != nil {
		t.Fatal(err)
	}
	m := mirrorOf(t, cl, client.MirrorOptions{Object: "twice", MaxStaleness: -1})
	changed := m.Changed()
	outage.Lock()
	last.Close()
	err = errors.Join(admin.Drop(t.Context(), "twice"), admin.Create(t.Context(), "twice", "counter"))
	outage.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	<-changed
	if v, err := m.Get(t.Context()); client.CodeOf(err) != client.CodeNotFound {
		t.Errorf("read %v, %v", v, err)
	}
}

// A node that is partitioned from its peers still responds to clients, but can't keep their mirrors
// current. Reading such a mirror must fail as stale until the partition heals.
func TestMirrorGoesStale(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var partitioned atomic.Bool
		nodes, _ := startThree(t, func(i int, cfg *Config) {
			cfg.Data, cfg.Durability, cfg.Link = "", "memory", func(raft.ID) bool { return i != 0 || !partitioned.Load() }
		})
		cl := dial(t, nodes[0])
		defer cl.Close()
		deployBank(t, cl)
		m := mirrorOf(t, cl, client.MirrorOptions{Object: "bank", MaxStaleness: time.Second / 2})
		readReturns := func(code client.Code) func() bool {
			return func() bool {
				time.Sleep(TickInterval)
				_, err := m.Get(t.Context(), "pair", "a")
				return client.CodeOf(err) == code
			}
		}
		loaded := time.Now()
		awaitCondition(t, "heartbeats", func() bool { return readReturns(client.CodeOK)() && time.Since(loaded) > time.Second })
		partitioned.Store(true)
		partitionedAt := time.Now()
		awaitCondition(t, "staleness", readReturns(client.CodeStale))
		if since, age := time.Since(partitionedAt), m.Age(); age < since-TickInterval {
			t.Errorf("an age of %v, %v after the partition", age, since)
		}
		partitioned.Store(false)
		awaitCondition(t, "recovery", readReturns(client.CodeOK))
	})
}

// A watch receives a large initial value in pages, and the assembled value must equal the state.
// Because such a value takes a long time to read, the watch is allowed a larger backlog than usual.
// It must therefore lose no changes here, although they add up to three times the usual limit.
func TestWatchLargeValue(t *testing.T) {
	effort.Long(t)
	_, cl := startTallyNode(t, Config{})
	deployBank(t, cl)
	mustCall(t, cl, "bank", "fill", 1, 4000, 1000)
	mustCall(t, cl, "bank", "nest")
	want, err := cl.Get(t.Context(), "bank")
	if err != nil {
		t.Fatal(err)
	}
	w := watchAt(t, cl, client.WatchOptions{Object: "bank"})
	if e := w.nextValue(); !reflect.DeepEqual(e.Value, want) {
		t.Error("the initial value differs from the state")
	}
	const calls = 3 * watch.BacklogBytes / 1_000_000
	for i := range calls {
		mustCall(t, cl, "bank", "fill", 1, 100, 10_000+i)
	}
	for i := range calls {
		if e := w.next(); e.Kind != client.WatchChanged || len(e.Changes) != 100 {
			t.Fatalf("%v with %d changes, want call %d", e.Kind, len(e.Changes), i)
		}
	}
}

// A node sends changes to watches as updates, and keeps a single copy of each update for all
// watches. When the memory for updates runs out, the watches that are not being read must lose
// their updates and restart with a new initial value. A watch that keeps up must lose nothing.
func TestWatchBudget(t *testing.T) {
	n, cl := startTallyNode(t, Config{})
	const limit, size = 1 << 20, 40_000
	n.holders.watches.limit.Store(limit)
	o := client.WatchOptions{Object: "tally", Path: []any{"data", "x"}}
	var slow []*watcher
	for range 30 {
		slow = append(slow, watchAt(t, cl, o))
		slow[len(slow)-1].nextValue()
	}
	quick := watchAt(t, cl, o)
	quick.nextValue()
	for i := range 60 {
		mustCall(t, cl, "tally", "put", "x", fmt.Sprint(i, strings.Repeat("x", size)))
		if e := quick.next(); e.Kind != client.WatchChanged || n.holders.watches.Load() > limit {
			t.Fatalf("call %d: %v, with %d bytes held", i, e.Kind, n.holders.watches.Load())
		}
		if shed := n.holders.watches.shed.Load(); shed > 0 && i*size < limit/2 {
			t.Fatalf("out of memory after %d calls", i)
		}
	}
	for _, w := range slow {
		for w.next().Kind != client.WatchValue {
		}
	}
}

// A watch on a topic must know its position in the sequence of all events as soon as Watch returns.
// That position must advance even while only other topics have events. Otherwise the watch could
// not resume later, because the node retains only the most recent events.
func TestWatchQuietTopic(t *testing.T) {
	n, cl := startTallyNode(t, Config{})
	if err := cl.SetSetting(t.Context(), "events", 10); err != nil {
		t.Fatal(err)
	}
	const unrelatedEvents = 30
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	stateReplaced := false
	events := cl.Watch(ctx, client.WatchOptions{Topic: "shout", Heartbeat: watch.HeartbeatMin, OnProgress: func(p client.Progress) {
		if p.Seq > unrelatedEvents && !stateReplaced {
			stateReplaced = true
			// Pretend that a snapshot has replaced the node's state. This forces the watch to
			// resume from the last position in the event sequence that it knows.
			n.watches.Replaced(raft.Index(p.Index))
			mustCall(t, cl, "tally", "shout", 2)
		}
	}})
	mustCall(t, cl, "tally", "shout", 1)
	for e, err := range events {
		if err != nil {
			t.Fatal(err)
		}
		if stateReplaced {
			if e.Event.Values[0] != int64(2) {
				t.Errorf("after resuming: %+v", e)
			}
			return
		}
		for range unrelatedEvents {
			mustCall(t, cl, "tally", "inc")
		}
	}
	t.Error("an event is missing")
}

// A mirror reconnects while its object is in the middle of a migration that runs in several steps.
// The mirror must keep returning the value from before the migration, without blocking, and must
// switch to the migrated value when the migration ends.
func TestMirrorReconnectsInMigration(t *testing.T) {
	n, admin := startTallyNode(t, Config{})
	const head = `local R = object("rates", {version = 2, stepwise = true}) function R:init() end `
	deployNamed(t, admin, "rates.lua", `local R = object "rates" function R:init() self.eur = 7 end`)
	var last atomic.Pointer[net.Conn]
	cl, err := client.Dial(t.Context(), client.Config{Addrs: []string{"solo:1"}, Timeout: patience, Dial: func(ctx context.Context, _ string) (net.Conn, error) {
		conn, err := n.Dial(ctx)
		last.Store(&conn)
		return conn, err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	m := mirrorOf(t, cl, client.MirrorOptions{Object: "rates", Path: []any{"eur"}, MaxStaleness: -1})
	expect := func(want int64) {
		t.Helper()
		// Get waits until the mirror has caught up with the client's last call. Make an unrelated
		// call first, so that Get only returns if the mirror is still making progress.
		mustCall(t, cl, "tally", "inc")
		if got, err := m.Get(t.Context()); got != want || err != nil {
			t.Fatalf("read %v, %v; want %d", got, err, want)
		}
	}
	deployNamed(t, admin, "rates.lua", head+`function R:migrate(_, cursor) self.eur = 0; assert(not cursor); return 1 end`)
	expect(7)
	(*last.Load()).Close()
	expect(7)
	changed := m.Changed()
	deployNamed(t, admin, "rates.lua", head+`function R:migrate() self.eur = 700 end`)
	<-changed
	expect(700)
}
