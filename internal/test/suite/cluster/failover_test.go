package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// load increments the counter from several clients until it is stopped.
type load struct {
	acked, unknown, refused atomic.Int64
	cancel                  context.CancelFunc
	workers                 sync.WaitGroup
}

func startLoad(c *nodetest.Cluster, clients int) *load {
	ctx, cancel := context.WithCancel(context.Background())
	l := &load{cancel: cancel}
	for range clients {
		cl := c.Dial(context.Background())
		l.workers.Go(func() {
			defer cl.Close()
			for ctx.Err() == nil {
				_, err := cl.Call(context.Background(), "counter", "inc", 1)
				switch code := client.CodeOf(err); {
				case err == nil:
					l.acked.Add(1)
				case code == client.CodeTimeout:
					l.unknown.Add(1)
				default:
					l.refused.Add(1)
				}
			}
		})
	}
	return l
}

func (l *load) stop() {
	l.cancel()
	l.workers.Wait()
}

// TestKillLeaderAndPower starts three nodes and kills the leader several times while clients
// increment a counter. It then kills all nodes and restarts them. No acknowledged call may be lost
// or executed twice.
func TestKillLeaderAndPower(t *testing.T) {
	c := nodetest.NewCluster(t, 3, "--snapshot-entries", "500")
	c.StartAll()
	c.AwaitHealthy(3)
	c.Syncsh("deploy", "-c", c.Nodes[0].Addr, "../../../../scripts/counter.lua")
	for i, p := range c.Nodes {
		want := fmt.Sprint(i + 1)
		if got := c.Syncsh("call", "-c", p.Addr, "counter", "inc"); got != want {
			t.Fatalf("counter:inc() through %s: %s, want %s", p.Name, got, want)
		}
		if got := c.Syncsh("call", "-c", p.Addr, "counter", "get"); got != want {
			t.Fatalf("counter:get() through %s: %s, want %s", p.Name, got, want)
		}
	}
	l := startLoad(c, 6)
	for round := range 3 {
		before := l.acked.Load()
		c.Await("progress before a kill", func() bool { return l.acked.Load() > before+200 })
		s := c.AwaitHealthy(3)
		leader := c.Node(s.Leader)
		leader.Kill()
		t.Logf("round %d: killed %s in term %d after %d acknowledged calls", round, leader.Name, s.Term, l.acked.Load())
		before = l.acked.Load()
		c.Await("progress without the killed leader", func() bool { return l.acked.Load() > before+100 })
		leader.MustStart(t)
		c.AwaitHealthy(3)
	}
	l.stop()
	value := c.Counter()
	t.Logf("acknowledged %d, unknown %d, refused %d, counter %d", l.acked.Load(), l.unknown.Load(), l.refused.Load(), value)
	// A client retries a call when the leader dies, and its session prevents the retry from
	// executing twice. Every call must therefore have a known outcome, and the counter must equal
	// the number of acknowledged calls, including the one made through each node at the start.
	if want := l.acked.Load() + int64(len(c.Nodes)); value != want || l.unknown.Load() != 0 {
		t.Fatalf("counter is %d after %d acknowledged and %d unknown calls: want %d, and none unknown", value, l.acked.Load(), l.unknown.Load(), want)
	}
	c.AwaitEqual(3)

	for _, p := range c.Nodes {
		p.Kill()
	}
	c.StartAll()
	c.AwaitHealthy(3)
	if again := c.Counter(); again != value {
		t.Fatalf("counter is %d after the power was gone, was %d", again, value)
	}
	c.AwaitEqual(3)
}

// lastIndex returns the last log index in the data directory of a stopped node.
func lastIndex(c *nodetest.Cluster, p *nodetest.Member) uint64 {
	c.T.Helper()
	var inspection struct {
		Log struct {
			Last uint64 `json:"last"`
		} `json:"log"`
	}
	if err := json.Unmarshal([]byte(c.Syncsh("inspect", "--json", p.Data)), &inspection); err != nil || inspection.Log.Last == 0 {
		c.T.Fatalf("inspect %s: last index %d, %v", p.Data, inspection.Log.Last, err)
	}
	return inspection.Log.Last
}

// A node catches up from a snapshot after the others have compacted the entries
// that it needs, and a new node with an empty directory joins.
func TestSnapshotCatchUpAndJoin(t *testing.T) {
	c := nodetest.NewCluster(t, 3, "--snapshot-entries", "100")
	c.StartAll()
	c.AwaitHealthy(3)
	c.Syncsh("deploy", "-c", c.Nodes[0].Addr, "../../../../scripts/kv.lua")
	away := c.Nodes[2]
	away.Kill()
	last := lastIndex(c, away)
	c.AwaitHealthy(2)

	ctx, cancel := context.WithTimeout(context.Background(), 2*wiretest.Patience)
	defer cancel()
	cl := c.Dial(ctx)
	defer cl.Close()
	// A leader keeps some old log entries for slow followers. Write more data than that, so that
	// the stopped node will need a snapshot.
	text := strings.Repeat("x", 64<<10)
	const keys = 400
	for i := range keys {
		if _, err := cl.Call(ctx, "kv", "set", fmt.Sprintf("k%d", i%50), fmt.Sprintf("%d%s", i, text)); err != nil {
			t.Fatal(err)
		}
	}
	c.Await("the log to be compacted", func() bool {
		// Keep writing to trigger further snapshots. The first snapshot may not compact the log,
		// because the leader keeps the entries that the killed node needs until it notices that the
		// node is down.
		for range 20 {
			if _, err := cl.Call(ctx, "kv", "set", "more", text); err != nil {
				t.Fatal(err)
			}
		}
		s := c.Status()
		if s == nil {
			return false
		}
		compacted := 0
		for _, n := range s.Nodes {
			// Count the running nodes that have compacted the next log entry that the stopped node
			// needs.
			if n.Alive && n.LogFirst > last+1 {
				compacted++
			}
		}
		return compacted == 2
	})
	away.MustStart(t)
	c.AwaitEqual(3)
	const installed = "installed the leader's snapshot"
	if !strings.Contains(away.Log(), installed) {
		t.Fatalf("%s caught up without a snapshot", away.Name)
	}

	joined := c.Add(wiretest.Addrs(t, 1)[0], "--join", c.Nodes[0].Addr)
	joined.MustStart(t)
	s := c.AwaitEqual(4)
	for _, n := range s.Nodes {
		if n.Name == joined.Name && n.Role != "learner" {
			t.Fatalf("%s joined as %s, want learner", n.Name, n.Role)
		}
	}
	if !strings.Contains(joined.Log(), installed) {
		t.Fatalf("%s was filled up without a snapshot", joined.Name)
	}
	want := fmt.Sprintf("%d%s", keys-1, text)
	if got := c.Syncsh("call", "-c", joined.Addr, "kv", "get", "k49"); got != want {
		t.Fatalf("kv:get through the new node: %.20s..., want %.20s...", got, want)
	}
	if got := c.Syncsh("call", "-c", joined.Addr, "kv", "set", "from", "n4"); got != "" && got != "nil" {
		t.Fatalf("kv:set through the new node printed %q", got)
	}
	c.AwaitEqual(4)

	c.Syncsh("member", "promote", joined.Name, "-c", c.Nodes[0].Addr)
	if s := c.AwaitEqual(4); s.Voters != 4 {
		t.Fatalf("%d voters after the promotion, want 4", s.Voters)
	}
	c.Syncsh("transfer", joined.Name, "-c", c.Nodes[0].Addr)
	c.Await("the new node to lead", func() bool { s := c.Status(); return s != nil && s.Leader == joined.Name })
	c.Syncsh("member", "remove", away.Name, "-c", c.Nodes[0].Addr)
	away.Kill()
	c.Await("three voters", func() bool {
		s := c.Status()
		return s != nil && s.Health != client.Unhealthy && s.Voters == 3 && len(s.Nodes) == 3
	})
}

// On SIGTERM, the leader transfers leadership and exits with code 0 (scenario 45 in
// raft/testdata/README.md).
func TestPlannedStop(t *testing.T) {
	c := nodetest.NewCluster(t, 3)
	c.StartAll()
	s := c.AwaitHealthy(3)
	leader := c.Node(s.Leader)
	if code := leader.Stop(t); code != 0 {
		t.Fatalf("exit code %d after SIGTERM, want 0", code)
	}
	after := c.AwaitHealthy(2)
	if after.Leader == leader.Name {
		t.Fatalf("%s leads after it was stopped", leader.Name)
	}
	leader.MustStart(t)
	c.AwaitHealthy(3)
	c.AwaitEqual(3)
}

// Nodes with the durability modes async and memory form a cluster and serve
// requests.
func TestAsyncAndMemory(t *testing.T) {
	for _, mode := range []string{"async", "memory"} {
		t.Run(mode, func(t *testing.T) {
			c := nodetest.NewCluster(t, 3, "--durability", mode)
			c.StartAll()
			c.AwaitHealthy(3)
			c.Syncsh("deploy", "-c", c.Nodes[1].Addr, "../../../../scripts/counter.lua")
			l := startLoad(c, 2)
			c.Await("progress", func() bool { return l.acked.Load() > 100 })
			l.stop()
			if got := c.Counter(); got != l.acked.Load()+l.unknown.Load() {
				t.Fatalf("counter is %d after %d calls", got, l.acked.Load())
			}
			c.AwaitEqual(3)
			if mode == "memory" {
				checkRejoinsAsNewNode(c, c.Nodes[0])
				if got := c.Counter(); got != l.acked.Load()+l.unknown.Load() {
					t.Fatalf("counter is %d after a restart, %d calls were acknowledged", got, l.acked.Load())
				}
				return
			}
			for _, p := range c.Nodes {
				// Killing the process loses no data even without fsync, because the operating
				// system still has the writes.
				p.Kill()
			}
			c.StartAll()
			c.AwaitHealthy(3)
			if got := c.Counter(); got != l.acked.Load() {
				t.Fatalf("counter is %d after a restart, was %d", got, l.acked.Load())
			}
		})
	}
}

// checkRejoinsAsNewNode kills and restarts a node that keeps its data only in memory. The node
// comes back with a new id, and must automatically take the place of its old id as a voter. The
// commands "syncsh member replace", "remove" and "promote" must still succeed afterwards, although
// they have nothing left to do.
func checkRejoinsAsNewNode(c *nodetest.Cluster, p *nodetest.Member) {
	c.T.Helper()
	oldID := ""
	for _, n := range c.AwaitEqual(3).Nodes {
		if n.Name == p.Name {
			oldID = n.ID
		}
	}
	p.Kill()
	p.MustStart(c.T)
	c.Await("the node to vote under another id", func() bool {
		s := c.Status()
		return s != nil && s.Healthy && s.Voters == 3 && len(s.Nodes) == 3 &&
			!slices.ContainsFunc(s.Nodes, func(n client.StatusNode) bool { return n.ID == oldID })
	})
	c.Syncsh("member", "replace", p.Name, "-c", c.Nodes[1].Addr)
	c.Syncsh("member", "remove", oldID, "-c", c.Nodes[1].Addr)
	c.Syncsh("member", "promote", p.Name, "-c", c.Nodes[1].Addr)
	c.Await("three voters", func() bool {
		s := c.Status()
		return s != nil && s.Health != client.Unhealthy && s.Voters == 3 && len(s.Nodes) == 3
	})
	c.AwaitEqual(3)
}

// TestFailover kills the leader with SIGKILL and measures how long it takes until a call succeeds
// again. The time is logged, not asserted.
func TestFailover(t *testing.T) {
	c := nodetest.NewCluster(t, 3)
	c.StartAll()
	c.AwaitHealthy(3)
	c.Syncsh("deploy", "-c", c.Nodes[0].Addr, "../../../../scripts/counter.lua")
	s := c.AwaitHealthy(3)
	leader := c.Node(s.Leader)
	var others []string
	for _, p := range c.Nodes {
		if p != leader {
			others = append(others, p.Addr)
		}
	}
	ctx := context.Background()
	cl, err := client.Dial(ctx, client.Config{Addrs: others, Timeout: wiretest.Patience})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := cl.Call(ctx, "counter", "inc"); err != nil {
		t.Fatal(err)
	}
	leader.Kill()
	killed := time.Now()
	for {
		_, err := cl.Call(ctx, "counter", "inc")
		if err == nil {
			break
		}
		if client.CodeOf(err) != client.CodeTimeout {
			t.Fatal(err)
		}
	}
	t.Logf("first acknowledged call %v after kill -9 of the leader", time.Since(killed).Round(time.Millisecond))
}

// Without a leader, commands that describe the cluster still work, and syncsh status exits with
// code 1. Commands that need a leader exit with code 3.
func TestStatusWithoutLeader(t *testing.T) {
	c := nodetest.NewCluster(t, 3)
	c.StartAll()
	c.AwaitHealthy(3)
	c.Syncsh("deploy", "-c", c.Connect(), "counter")
	// Wait for the deploy to reach every node, including the one that will be left running.
	c.AwaitEqual(3)
	for _, p := range c.Nodes[1:] {
		p.Kill()
	}
	last := c.Nodes[0]
	c.Await("no leader", func() bool {
		return strings.Contains(c.Syncsh("status", "--timeout", "2s", "-c", last.Addr), "unhealthy: no leader")
	})
	if out := c.Syncsh("members", "-c", last.Addr); strings.Count(out, "voter") != 3 {
		t.Errorf("members: %s", out)
	}
	// On a busy host the response may miss the deadline, which leaves the outcome unknown (code 4).
	c.Await("a call that exits with code 3", func() bool {
		err := exec.Command(nodetest.Binary, "call", "--timeout", "1s", "-c", last.Addr, "counter", "inc").Run()
		var exit *exec.ExitError
		if !errors.As(err, &exit) || (exit.ExitCode() != 3 && exit.ExitCode() != 4) {
			t.Fatalf("a call: %v, want exit code 3", err)
		}
		return exit.ExitCode() == 3
	})
}
