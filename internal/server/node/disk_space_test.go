package node

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
)

// fillableFS is a real file system on which no file can be created or extended while the flag
// "full" is true.
type fillableFS struct {
	persist.FS
	full       atomic.Bool
	errorDelay time.Duration // delay before the out-of-space error is returned
}

func newFillableFS() *fillableFS { return &fillableFS{FS: persist.OSFS()} }

func (f *fillableFS) Create(path string) (persist.File, error) {
	if f.full.Load() {
		return nil, syscall.ENOSPC
	}
	return f.FS.Create(path)
}

func (f *fillableFS) Free(path string) (int64, error) {
	if f.full.Load() {
		time.Sleep(f.errorDelay)
		return 0, nil
	}
	return f.FS.Free(path)
}

// diskFull returns the message about a full disk from the status of the client's node, or "" if the
// node reports none.
func diskFull(t *testing.T, cl *client.Client) string {
	t.Helper()
	s, err := cl.NodeStatus(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return s.DiskFull
}

const pad = `local Pad = object "pad"
function Pad:init() self.calls = 0 end
function Pad.replicated:add(text) self.calls = self.calls + 1 return self.calls end
function Pad.query:get() return self.calls end
`

// addOnce stores text in the test object "pad" by calling its method "add". It returns the number
// of calls that the object has executed so far. Unlike Client.Call, it does not retry a refused
// call. It can still block until the timeout, because a call that has already entered the log waits
// for disk space.
func addOnce(t *testing.T, cl *client.Client, text string, timeout time.Duration) (int64, error) {
	t.Helper()
	args, err := client.EncodeArgs(text)
	if err != nil {
		t.Fatal(err)
	}
	type answer struct {
		calls int64
		err   error
	}
	ch := make(chan answer, 1)
	cl.Do(wire.OpPropose, client.Linearizable, timeout, command.AppendCall(nil, 0, 0, "pad", "add", args), func(res command.Result, err error) {
		a := answer{err: err}
		if err == nil {
			var v []any
			if v, a.err = client.DecodeValues(res.Values); a.err == nil {
				a.calls = v[0].(int64)
			}
		}
		ch <- a
	})
	a := <-ch
	return a.calls, a.err
}

// diskWaitTimeout is the timeout for calls that may have to wait for disk space.
const diskWaitTimeout = 3 * time.Second

// callTally counts a test's calls that were acknowledged, and those that timed out and so may or
// may not have been executed.
type callTally struct{ acked, unknown int64 }

// check compares the tally with the number of calls that the object reports having executed. That
// number must include every acknowledged call, and may include the calls with an unknown outcome.
func (c *callTally) check(t *testing.T, calls any) {
	t.Helper()
	if n, _ := calls.(int64); n < c.acked || n > c.acked+c.unknown {
		t.Fatalf("%v calls, %d were acknowledged, %d are unknown", calls, c.acked, c.unknown)
	}
}

// add makes one call and records its outcome in the tally. A timeout counts as an unknown outcome.
// A success resolves all earlier unknown outcomes, because the call returns the exact number of
// executed calls.
func (c *callTally) add(t *testing.T, cl *client.Client, text string) error {
	t.Helper()
	calls, err := addOnce(t, cl, text, diskWaitTimeout)
	switch {
	case err == nil:
		c.acked++
		c.check(t, calls)
		*c = callTally{acked: calls}
	case client.CodeOf(err) == client.CodeTimeout:
		c.unknown++
		err = nil
	}
	return err
}

// fillUp makes calls with large arguments until the node refuses one for lack of disk space.
func (c *callTally) fillUp(t *testing.T, cl *client.Client) {
	t.Helper()
	text := strings.Repeat("x", 60<<10)
	for range 1000 {
		if err := c.add(t, cl, text); err == nil {
			continue
		} else if client.CodeOf(err) != client.CodeOverloaded || !strings.Contains(err.Error(), "no space for the log") {
			t.Fatal(err)
		}
		return
	}
	t.Fatal("a full disk refuses nothing")
}

// A node whose disk is full refuses calls with a clear error code, reports this in its status,
// keeps serving reads, and recovers by itself. A restart in the meantime loses no acknowledged call
// (scenario 55 in raft/testdata/README.md).
func TestFullDiskAlone(t *testing.T) {
	effort.Long(t)
	for _, durability := range []string{"fsync", "async"} {
		memnet.Run(t, durability, func(t *testing.T) {
			disk := newFillableFS()
			// With async durability, delay the out-of-space error, so that some calls enter the log
			// before the node notices that the disk is full.
			if durability == "async" {
				disk.errorDelay = time.Second
			}
			cfg := Config{Name: "solo", Single: true, Data: t.TempDir(), Durability: durability, FS: disk, Logger: slog.New(slog.DiscardHandler)}
			n := startNode(t, cfg)
			await(t, n)
			cl := dial(t, n)
			deployNamed(t, cl, "pad.lua", pad)
			disk.full.Store(true)
			var calls callTally
			calls.fillUp(t, cl)
			if calls.acked < 3 {
				t.Fatalf("only %d calls found space in the first segment", calls.acked)
			}
			for range 3 {
				v, err := cl.Query(context.Background(), "pad", "get")
				calls.check(t, mustSingleValue(t, v, err))
			}
			if text := diskFull(t, cl); !strings.Contains(text, "disk of solo") {
				t.Fatalf("status says %q", text)
			}
			short, cancel := context.WithTimeout(context.Background(), time.Second)
			if _, err := cl.Snapshot(short); err == nil {
				t.Fatal("a snapshot was written to a full disk")
			}
			cancel()
			cl.Close()
			n.Kill()

			n = startNode(t, cfg) // restarts while the disk is still full
			await(t, n)
			cl = dial(t, n)
			defer cl.Close()
			v, err := cl.Query(context.Background(), "pad", "get")
			calls.check(t, mustSingleValue(t, v, err))
			calls.fillUp(t, cl)
			disk.full.Store(false)
			awaitCondition(t, "calls to be taken again", func() bool { return diskFull(t, cl) == "" })
			v, err = cl.Call(context.Background(), "pad", "add", "x")
			calls.acked++
			calls.check(t, mustSingleValue(t, v, err))
			stop(t, n)
		})
	}
}

// A node in async mode restarts on a full disk after a clean stop. It syncs every call until it has
// room for the file that would reveal a host crash.
func TestAsyncRestartOnAFullDisk(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		space := newFillableFS()
		disk := &watchedDisk{FS: space}
		cfg := Config{Name: "solo", Single: true, Data: t.TempDir(), Durability: "async", FS: disk}
		first := startNode(t, cfg)
		await(t, first)
		deploy(t, dial(t, first))
		stop(t, first)

		space.full.Store(true)
		second := startNode(t, cfg)
		await(t, second)
		n := watchedNode{second, disk, dial(t, second)}
		callWaitsForSync := func() bool {
			time.Sleep(3 * time.Second)
			const calls = 10
			before := disk.synced.Load()
			for range calls {
				n.inc(t)
			}
			return disk.synced.Load()-before >= calls
		}
		if !callWaitsForSync() {
			t.Error("without the marker, calls are acknowledged before they are synced")
		}
		space.full.Store(false)
		if waits, marker := callWaitsForSync(), readAsyncMarker(cfg.Data); waits || marker == "" {
			t.Errorf("with space again, the marker is %q, and calls wait for a sync: %v", marker, waits)
		}
	})
}

// The alarm of a snapshot that failed on a full disk ends with its cause, even if no call follows.
func TestFailedSnapshotIsRetried(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		disk := newFillableFS()
		n := startNode(t, Config{Name: "solo", Single: true, Data: t.TempDir(), FS: disk, Logger: slog.New(slog.DiscardHandler)})
		await(t, n)
		cl := dial(t, n)
		deploy(t, cl)
		for _, when := range []string{"with new entries", "without new entries"} {
			disk.full.Store(true)
			short, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := cl.Snapshot(short)
			cancel()
			if err == nil {
				t.Fatalf("%s: a snapshot was written to a full disk", when)
			}
			disk.full.Store(false)
			time.Sleep(61 * time.Second)
			var status wire.NodeStatus
			n.addAlarms(&status)
			if len(status.Alarms) > 0 {
				t.Errorf("%s: a minute later, the alarms are %+v", when, status.Alarms)
			}
		}
	})
}

// fillableCluster is a cluster of three nodes, on each of which a test can simulate a full disk.
type fillableCluster struct {
	nodes   []*Node
	disks   []*fillableFS
	clients []*client.Client
}

func startFillableCluster(t *testing.T) *fillableCluster {
	c := &fillableCluster{}
	c.nodes, _ = startThree(t, func(_ int, cfg *Config) {
		disk := newFillableFS()
		c.disks = append(c.disks, disk)
		cfg.FS, cfg.Logger = disk, slog.New(slog.DiscardHandler)
	})
	for _, n := range c.nodes {
		cl := dial(t, n)
		c.clients = append(c.clients, cl)
		t.Cleanup(func() { cl.Close() })
	}
	deployNamed(t, c.clients[0], "pad.lua", pad)
	return c
}

// leader returns the index of the leader, or -1 if there is none.
func (c *fillableCluster) leader(t *testing.T) int {
	t.Helper()
	for i, cl := range c.clients {
		s, err := cl.NodeStatus(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		if s.Role == "leader" {
			return i
		}
	}
	return -1
}

// awaitSameApplied waits until all nodes have applied the same entries.
func (c *fillableCluster) awaitSameApplied(t *testing.T) {
	t.Helper()
	awaitCondition(t, "equal nodes", func() bool {
		var seen []string
		for _, cl := range c.clients {
			s, err := cl.NodeStatus(context.Background())
			if err != nil {
				t.Fatal(err)
			}
			seen = append(seen, s.Digest)
		}
		return seen[0] == seen[1] && seen[1] == seen[2]
	})
}

// add stores text in the test object "pad" through the node with the given index, and returns the
// number of calls that the object has executed so far. It retries while the call is refused, as can
// happen during a leadership transfer.
func (c *fillableCluster) add(t *testing.T, nodeIndex int, text string) int64 {
	t.Helper()
	var got int64
	awaitCondition(t, "a call to be taken", func() bool {
		var err error
		got, err = addOnce(t, c.clients[nodeIndex], text, patience)
		switch client.CodeOf(err) {
		case client.CodeOverloaded, client.CodeNoLeader:
			return false
		}
		if err != nil {
			t.Fatal(err)
		}
		return true
	})
	return got
}

// A leader whose disk is full transfers leadership, and the cluster keeps serving through every
// node. The full node falls behind, and catches up when it has space again (scenario 55 in
// raft/testdata/README.md).
func TestFullDiskOfLeader(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		c := startFillableCluster(t)
		fullNode := c.leader(t)
		c.disks[fullNode].full.Store(true)
		text := strings.Repeat("x", 60<<10)
		calls := int64(0)
		awaitCondition(t, "leadership to be handed over", func() bool {
			calls = c.add(t, (fullNode+1)%3, text)
			l := c.leader(t)
			return l >= 0 && l != fullNode
		})
		if text := diskFull(t, c.clients[fullNode]); text == "" {
			t.Fatal("the status of the full node says nothing")
		}
		// The node with the full disk can still append to its current log segment. Write more data than
		// fits there, so that this node falls behind.
		for range 20 {
			for nodeIndex := range c.nodes {
				calls++
				if got := c.add(t, nodeIndex, text); got != calls {
					t.Fatalf("call %d gave %d", calls, got)
				}
			}
		}
		if c.leader(t) == fullNode {
			t.Fatal("the full node leads again")
		}
		c.disks[fullNode].full.Store(false)
		awaitCondition(t, "space", func() bool { return diskFull(t, c.clients[fullNode]) == "" })
		c.awaitSameApplied(t)
	})
}

// A follower whose disk is full can't store new entries, so it stops seeing changes. A client that
// watches through that follower must move its watch to another node.
func TestWatchAtFullFollower(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startFillableCluster(t)
		leader := c.leader(t)
		full := (leader + 1) % 3
		cl := dialAddrs(t, c.nodes[full].Addr(), c.nodes[leader].Addr())
		defer cl.Close()
		w := watchAt(t, cl, client.WatchOptions{Object: "pad", Path: []any{"calls"}})
		w.nextValue()
		c.disks[full].full.Store(true)
		awaitCondition(t, "the disk to be full", func() bool {
			c.add(t, leader, strings.Repeat("x", 60<<10))
			return diskFull(t, c.clients[full]) != ""
		})
		want := c.add(t, leader, "x")
		for got := any(nil); got != want; {
			if e := w.next(); e.Kind == client.WatchValue {
				got = e.Value
			} else {
				got = e.Changes[0].Value
			}
		}
		awaitCondition(t, "the node to know that it lags", c.nodes[full].Lags)
	})
}

// A node's main loop is blocked, as if by a hanging disk. A client that watches through that node
// must treat the node as failed, and move its watch to another node.
func TestWatchAtBlockedNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes, addrs := startThree(t, nil)
		cl := dialAddrs(t, addrs[1], addrs[2])
		defer cl.Close()
		deploy(t, cl)
		w := watchAt(t, cl, client.WatchOptions{Object: "counter"})
		w.nextValue()
		resume := make(chan struct{})
		defer close(resume)
		nodes[1].inbox.do(func(l *loop) { <-resume })
		other := dial(t, nodes[0]) // avoid the blocked nodes[1], where the call would hang before failing over
		defer other.Close()
		if _, err := other.Call(t.Context(), "counter", "inc"); err != nil {
			t.Fatal(err)
		}
		w.next()
	})
}

// When no majority can store a call, it is refused immediately instead of timing out. Reads
// continue, and calls resume once enough disks for a majority have space again (scenario 55 in
// raft/testdata/README.md).
func TestFullDiskOfMajority(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		c := startFillableCluster(t)
		for _, disk := range c.disks {
			disk.full.Store(true)
		}
		var calls callTally
		awaitCondition(t, "refusal", func() bool {
			switch err := calls.add(t, c.clients[0], strings.Repeat("x", 60<<10)); client.CodeOf(err) {
			case client.CodeOK:
				return false
			case client.CodeOverloaded, client.CodeNoLeader:
			default:
				t.Fatal(err)
			}
			leader := c.leader(t)
			return leader >= 0 && diskFull(t, c.clients[leader]) != ""
		})
		// Read through the leader, because a follower with a full disk may be unable to catch up and
		// would block the read. Retry, because the leader may change in the meantime.
		leader := -1
		awaitCondition(t, "a read", func() bool {
			if leader = c.leader(t); leader < 0 {
				return false
			}
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			defer cancel()
			v, err := c.clients[leader].Query(ctx, "pad", "get")
			if err != nil {
				return false
			}
			calls.check(t, mustSingleValue(t, v, nil))
			return true
		})
		c.disks[leader].full.Store(false)
		c.disks[(leader+1)%3].full.Store(false)
		got := c.add(t, 0, "x")
		calls.acked++
		calls.check(t, got)
		c.disks[(leader+2)%3].full.Store(false)
		c.awaitSameApplied(t)
	})
}
