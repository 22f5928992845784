package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/raft"
)

var patience = wiretest.Patience

func TestMain(m *testing.M) {
	wiretest.Waiting()
	os.Exit(m.Run())
}

const counter = `local Counter = object "counter"
function Counter:init() self.value = 0 end
function Counter.replicated:inc(by, padding) self.value = self.value + (by or 1) return self.value end
function Counter.query:get() return self.value end
`

func testLogger(t *testing.T) *slog.Logger {
	level := slog.LevelWarn
	if os.Getenv("SYNCSH_TEST_LOG") != "" {
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(testWriter{t}, &slog.HandlerOptions{Level: level}))
}

type testWriter struct{ t *testing.T }

func (w testWriter) Write(b []byte) (int, error) {
	w.t.Log(strings.TrimSpace(string(b)))
	return len(b), nil
}

// tryStart starts a node on the test's network. These tests can't use package cluster, which imports
// this one.
func tryStart(t *testing.T, cfg Config) (*Node, error) {
	cfg.Network, cfg.Monotonic = memnet.At(t, cfg.Addr)
	return Start(cfg)
}

func startNode(t *testing.T, cfg Config) *Node {
	t.Helper()
	if cfg.Logger == nil {
		cfg.Logger = testLogger(t)
	}
	n, err := tryStart(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		n.Kill()
		for _, a := range takeAlarms(n) {
			t.Errorf("%s has an alarm that was not planned: %+v", n.Name(), a.Alarm)
		}
	})
	return n
}

// takeAlarms returns and clears a node's Raft alarms. A test fails if any such alarm is left when
// it ends, so a test that causes one on purpose must call takeAlarms.
func takeAlarms(n *Node) (taken []*raisedAlarm) {
	n.alarms.mu.Lock()
	defer n.alarms.mu.Unlock()
	for _, kind := range []raft.AlarmKind{raft.AlarmSecondLeader, raft.AlarmLog, raft.AlarmSnapshot, raft.AlarmMessage} {
		if a := n.alarms.kind[string(kind)]; a != nil {
			taken = append(taken, a)
			delete(n.alarms.kind, string(kind))
		}
	}
	return taken
}

// startThree starts three nodes with data directories, and waits until they have bootstrapped a
// cluster and are serving. The nodes are killed when the test ends. The optional function configure
// can modify each node's configuration before the node starts. A test in real time is marked
// as parallel, because it mostly waits for timers.
func startThree(t *testing.T, configure func(i int, cfg *Config)) (nodes []*Node, addrs []string) {
	t.Helper()
	if memnet.Of(t) == nil {
		t.Parallel()
	}
	addrs = memnet.Addrs(t, 3)
	for i, addr := range addrs {
		cfg := Config{Name: fmt.Sprintf("n%d", i+1), Addr: addr, Data: t.TempDir(), Expect: 3, Join: []string{addrs[(i+1)%3]}}
		if configure != nil {
			configure(i, &cfg)
		}
		n := startNode(t, cfg)
		t.Cleanup(n.Kill)
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		await(t, n)
	}
	return nodes, addrs
}

func await(t *testing.T, n *Node) {
	t.Helper()
	select {
	case <-n.Ready():
	case <-n.Done():
		t.Fatalf("node stopped: %v", n.Err())
	case <-time.After(patience):
		t.Fatalf("node %s not ready", n.Name())
	}
}

func dial(t *testing.T, n *Node) *client.Client {
	t.Helper()
	cl, err := client.Dial(context.Background(), client.Config{
		Addrs:   []string{n.Name()},
		Timeout: patience,
		Dial:    func(ctx context.Context, _ string) (net.Conn, error) { return n.Dial(ctx) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close() })
	return cl
}

func deploy(t *testing.T, cl *client.Client) {
	t.Helper()
	deployNamed(t, cl, "counter.lua", counter)
}

func deployNamed(t *testing.T, cl *client.Client, name, source string) {
	t.Helper()
	if _, _, err := cl.Deploy(context.Background(), []command.Script{{Name: name, Source: source}}); err != nil {
		t.Fatal(err)
	}
}

func mustSingleValue(t *testing.T, v []any, err error) any {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	if len(v) != 1 {
		t.Fatalf("%d values: %v", len(v), v)
	}
	return v[0]
}

func stop(t *testing.T, n *Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := n.Stop(ctx); err != nil {
		t.Fatal(err)
	}
}

// A single node serves requests, in memory and on disk, and recovers its state
// from the log and from a snapshot.
func TestSingle(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent()) // ignore goroutines left by earlier tests
	ctx := context.Background()
	for _, durability := range []string{"memory", "fsync", "async"} {
		t.Run(durability, func(t *testing.T) {
			cfg := Config{Name: "solo", Single: true, Durability: durability}
			if durability != "memory" {
				cfg.Data = t.TempDir()
			}
			n := startNode(t, cfg)
			await(t, n)
			cl := dial(t, n)
			deploy(t, cl)
			for i := range 10 {
				v, err := cl.Call(ctx, "counter", "inc", 2)
				if got := mustSingleValue(t, v, err); got != int64(2*i+2) {
					t.Fatalf("inc gave %v", got)
				}
			}
			v, err := cl.Query(ctx, "counter", "get")
			if got := mustSingleValue(t, v, err); got != int64(20) {
				t.Fatalf("get gave %v", got)
			}
			cl.Close()
			stop(t, n)
			if durability == "memory" {
				return
			}
			for round := range 3 {
				n := startNode(t, cfg)
				await(t, n)
				cl := dial(t, n)
				v, err := cl.Query(ctx, "counter", "get")
				if got := mustSingleValue(t, v, err); got != int64(20+round) {
					t.Fatalf("round %d: get gave %v", round, got)
				}
				if _, err := cl.Call(ctx, "counter", "inc"); err != nil {
					t.Fatal(err)
				}
				if round == 1 {
					if _, err := cl.Snapshot(ctx); err != nil {
						t.Fatal(err)
					}
				}
				cl.Close()
				if round == 0 {
					n.Kill()
				} else {
					stop(t, n)
				}
			}
		})
	}
}

// Three nodes discover each other by gossip, and each of them serves requests.
func TestThree(t *testing.T) {
	ctx := context.Background()
	nodes, _ := startThree(t, nil)
	cl := dial(t, nodes[0])
	deploy(t, cl)
	cl.Close()
	for i, n := range nodes {
		cl := dial(t, n)
		v, err := cl.Call(ctx, "counter", "inc")
		if got := mustSingleValue(t, v, err); got != int64(i+1) {
			t.Fatalf("inc through %s gave %v", n.Name(), got)
		}
		v, err = cl.Query(ctx, "counter", "get")
		if got := mustSingleValue(t, v, err); got != int64(i+1) {
			t.Fatalf("get through %s gave %v", n.Name(), got)
		}
		cl.Close()
	}
}

// roleRecorder is a log handler that records the Raft roles, such as "leader", that a node logs as
// its role changes.
type roleRecorder struct {
	slog.Handler
	mu    sync.Mutex
	roles []string
}

func (r *roleRecorder) Handle(_ context.Context, record slog.Record) error {
	if record.Message != "role" {
		return nil
	}
	record.Attrs(func(a slog.Attr) bool {
		if a.Key == "role" {
			r.mu.Lock()
			r.roles = append(r.roles, a.Value.String())
			r.mu.Unlock()
		}
		return true
	})
	return nil
}

func (r *roleRecorder) last() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.roles) == 0 {
		return ""
	}
	return r.roles[len(r.roles)-1]
}

func (r *roleRecorder) Enabled(context.Context, slog.Level) bool { return true }
func (r *roleRecorder) WithAttrs([]slog.Attr) slog.Handler       { return r }

// A leader that is asked to stop must transfer leadership before it exits (scenario 45 in
// raft/testdata/README.md), so that clients don't have to wait for an election timeout. This cluster has
// lease reads enabled, which would make that wait even longer.
func TestStopHandsOver(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var logs []*roleRecorder
		nodes, _ := startThree(t, func(_ int, cfg *Config) {
			r := &roleRecorder{}
			logs = append(logs, r)
			cfg.LeaseReads, cfg.Logger = true, slog.New(r)
		})
		ctx := context.Background()
		cl := dial(t, nodes[0])
		deploy(t, cl)
		for i := range 20 {
			if _, err := cl.Call(ctx, "counter", "inc"); err != nil {
				t.Fatal(err)
			}
			for _, mode := range []client.Mode{client.Lease, client.Bounded(time.Nanosecond), client.Linearizable} {
				v, err := cl.Reading(mode).Query(ctx, "counter", "get")
				if got := mustSingleValue(t, v, err); got != int64(i+1) {
					t.Fatalf("%v read gave %v, want %d", mode, got, i+1)
				}
			}
		}
		cl.Close()
		i := slices.IndexFunc(logs, func(r *roleRecorder) bool { return r.last() == "leader" })
		if i < 0 {
			t.Fatal("nobody leads")
		}
		stop(t, nodes[i])
		if last := logs[i].last(); last != "follower" {
			t.Errorf("the leader was stopped as %s", last)
		}
	})
}

// An invalid configuration is rejected with a one-line error, and changes
// nothing.
func TestRefusedStarts(t *testing.T) {
	data := t.TempDir()
	n := startNode(t, Config{Name: "a", Single: true, Data: data})
	await(t, n)
	quiet := slog.New(slog.DiscardHandler)
	if _, err := Start(Config{Name: "a", Single: true, Data: data, Logger: quiet}); err == nil || !strings.Contains(err.Error(), data) {
		t.Errorf("second process on one directory: %v", err)
	}
	stop(t, n)
	if _, err := Start(Config{Name: "a", Single: true, Data: data, Durability: "memory", Logger: quiet}); err == nil || !strings.Contains(err.Error(), data) {
		t.Errorf("a log with durability memory: %v", err)
	}
	if _, err := Start(Config{Name: "b", Single: true, Data: data, Logger: quiet}); err == nil || !strings.Contains(err.Error(), `"a"`) {
		t.Errorf("another node's directory: %v", err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if _, err := Start(Config{Name: "c", Addr: l.Addr().String(), Logger: quiet}); err == nil || !strings.Contains(err.Error(), l.Addr().String()) {
		t.Errorf("port in use: %v", err)
	}
	for _, bad := range []Config{{}, {Name: "x"}, {Name: "x", Addr: "nonsense"}, {Name: "x", Addr: ":0", Durability: "maybe"},
		{Name: "x", Addr: "127.0.0.1:0", KeyFile: "absent"}} {
		if _, err := Start(bad); err == nil {
			t.Errorf("%+v was accepted", bad)
		}
	}
}

// All nodes stop, and then restart in a different order with new addresses. The log has only the
// old addresses, so the nodes must find each other through gossip (scenario 64 in
// raft/testdata/README.md).
func TestNewAddresses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ctx := context.Background()
		var data []string
		for range 3 {
			data = append(data, t.TempDir())
		}
		for round, order := range [][]int{{0, 1, 2}, {2, 0, 1}} {
			addrs := memnet.Addrs(t, 3)
			nodes := make([]*Node, 3)
			for _, i := range order {
				nodes[i] = startNode(t, Config{
					Name: fmt.Sprintf("n%d", i+1), Addr: addrs[i], Data: data[i], Expect: 3, Join: []string{addrs[(i+1)%3]},
				})
			}
			for _, n := range nodes {
				await(t, n)
			}
			cl := dial(t, nodes[0])
			if round == 0 {
				deploy(t, cl)
			}
			v, err := cl.Call(ctx, "counter", "inc")
			if got := mustSingleValue(t, v, err); got != int64(round+1) {
				t.Errorf("inc in round %d gave %v", round, got)
			}
			cl.Close()
			for _, n := range nodes {
				n.Kill()
			}
		}
	})
}

// A killed node restarts with a different IP address, as a container does. The
// surviving node finds it, and together they form a majority.
func TestRestartAtNewIPAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes, addrs := startThree(t, nil)
		cl := dial(t, nodes[0])
		defer cl.Close()
		deploy(t, cl)
		nodes[2].Kill()
		conf := nodes[2].cfg
		conf.Addr, conf.Join = memnet.Addrs(t, 1)[0], []string{addrs[1]}
		back := startNode(t, conf)
		t.Cleanup(back.Kill)
		await(t, back)
		nodes[1].Kill()
		v, err := cl.Call(context.Background(), "counter", "inc")
		if got := mustSingleValue(t, v, err); got != int64(1) {
			t.Errorf("inc gave %v", got)
		}
	})
}

// Members that restart without join addresses find each other through the stored configuration.
// Gossip must follow, or it would report them as down for good.
func TestGossipWithoutJoinAddresses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		addrs := memnet.Addrs(t, 2)
		var nodes []*Node
		for i, addr := range addrs {
			n := startNode(t, Config{Name: fmt.Sprint("n", i+1), Addr: addr, Data: t.TempDir(), Expect: 2, Join: addrs})
			t.Cleanup(n.Kill)
			nodes = append(nodes, n)
		}
		for _, n := range nodes {
			await(t, n)
		}
		for _, n := range nodes {
			n.Kill()
		}
		for i, n := range nodes {
			conf := n.cfg
			conf.Join = nil
			nodes[i] = startNode(t, conf)
			t.Cleanup(nodes[i].Kill)
		}
		poll := time.NewTicker(20 * time.Millisecond)
		defer poll.Stop()
		for deadline := time.Now().Add(wiretest.Patience); !nodes[0].book.member(nodes[1].id).Alive; <-poll.C {
			if time.Now().After(deadline) {
				t.Fatal("gossip has not found the other member")
			}
		}
	})
}

// An observer without a data directory can't rejoin as the same member after a restart, so it must
// leave the cluster when it stops. An observer with a data directory can rejoin, so it must remain
// a member.
func TestStoppedObserverLeaves(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		addrs := memnet.Addrs(t, 3)
		leader := startNode(t, Config{Name: "n1", Addr: addrs[0], Expect: 1})
		t.Cleanup(leader.Kill)
		await(t, leader)
		for i, data := range []string{"", t.TempDir()} {
			o := startNode(t, Config{Name: fmt.Sprintf("o%d", i+1), Addr: addrs[i+1], Data: data, Observer: true, Join: addrs[:1]})
			await(t, o)
			if err := o.Stop(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		members, err := dial(t, leader).Members(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, m := range members {
			names = append(names, m.Name)
		}
		if !slices.Equal(names, []string{"n1", "o2"}) {
			t.Errorf("members %v, want n1 and o2", names)
		}
	})
}
