package node

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// corrupter corrupts the state of one node. Once armed, it replaces each call in the next log entry
// with one that adds 1000 to the counter. It also blocks the installation of the snapshot that
// would repair the state, until release is closed.
type corrupter struct {
	armed   atomic.Bool
	once    sync.Once
	arrived chan struct{} // closed when a snapshot is waiting to be installed
	release chan struct{}
}

func newCorrupter() *corrupter {
	return &corrupter{arrived: make(chan struct{}), release: make(chan struct{})}
}

func (s *corrupter) onWork(w *replica.Work) {
	switch {
	case w.Kind == replica.WorkInstall:
		s.once.Do(func() { close(s.arrived) }) // only once, although more snapshots may arrive
		<-s.release
	case w.Kind == replica.WorkApply && w.Entry.Kind == raft.EntryBatch && s.armed.CompareAndSwap(true, false):
		d := codec.NewDecoder(w.Entry.Data)
		h, err := command.DecodeBatchHead(&d)
		if err != nil {
			panic(err)
		}
		data := command.AppendBatchHead(nil, h)
		for range h.Count {
			data = codec.AppendBytes(data, command.AppendCall(nil, 0, 0, "counter", "inc", codec.AppendUint(codec.AppendArrayLen(nil, 1), 1000)))
		}
		w.Entry.Data = data
	}
}

// startWithCorrupters starts three nodes with a corrupter each, deploys the counter, and
// waits until the nodes have compared their states.
func startWithCorrupters(t *testing.T, durability string) (nodes []*Node, spoilers []*corrupter, cl *client.Client) {
	t.Helper()
	nodes, addrs := startThree(t, func(_ int, cfg *Config) {
		s := newCorrupter()
		spoilers = append(spoilers, s)
		cfg.Durability, cfg.onWork = durability, s.onWork
	})
	// Unblock the spoilers at cleanup. This runs before the nodes are killed.
	t.Cleanup(func() {
		for _, s := range spoilers {
			select {
			case <-s.release:
			default:
				close(s.release)
			}
		}
	})
	cl, err := client.Dial(context.Background(), client.Config{Addrs: addrs, Timeout: patience})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close() })
	deploy(t, cl)
	awaitStatus(t, cl, "a comparison", func(s *client.Status) bool {
		for _, n := range s.Nodes {
			if n.AgreedIndex == 0 {
				return false
			}
		}
		return converged(3)(s)
	})
	return nodes, spoilers, cl
}

// The state of one of three nodes, a follower or the leader, is corrupted. The
// divergence is detected, and the node refuses requests and says why until it
// is repaired. Calls through the other nodes succeed throughout.
func TestDivergence(t *testing.T) {
	for _, role := range []string{"follower", "leader"} {
		t.Run(role, func(t *testing.T) { testDivergence(t, role) })
	}
}

func testDivergence(t *testing.T, role string) {
	ctx := context.Background()
	nodes, spoilers, cl := startWithCorrupters(t, "")
	bad := 0
	s, err := cl.Status(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for i, n := range s.Nodes { // the status lists the nodes by name, which is their order in nodes
		if n.Role == role {
			bad = i
		}
	}
	direct := dial(t, nodes[bad])
	defer direct.Close()

	// From now on, calls go through the other nodes. Their results come from the
	// leader's state machine, so they are checked only if the leader is not the
	// corrupted node.
	var others []string
	for i, n := range nodes {
		if i != bad {
			others = append(others, n.cfg.Addr)
		}
	}
	stop := keepCalling(t, others, role)
	spoilers[bad].armed.Store(true)
	select {
	case <-spoilers[bad].arrived:
	case <-time.After(patience):
		stop()
		t.Fatalf("%s has not asked for a snapshot: %+v", nodes[bad].Name(), statusOf(t, direct))
	}
	st := statusOf(t, direct)
	if d := st.Divergence; !st.Diverged || d == nil || d.OwnDigest == d.MajorityDigest || d.HealedBy != 0 || d.After >= d.At || d.Count != 1 {
		t.Errorf("status of the diverged node: %+v %+v", st, st.Divergence)
	}
	// Use a raw connection, because a client would retry until its timeout and then
	// report only the error of its last attempt.
	once := rawDial(t, nodes[bad])
	for _, r := range []wire.Request{
		{Op: wire.OpQuery, TimeoutMs: replica.TimeoutMaxMs, Payload: command.AppendQuery(nil, "counter", "get", nil)},
		{Op: wire.OpPropose, TimeoutMs: replica.TimeoutMaxMs, Payload: command.AppendCall(nil, 0, 0, "counter", "inc", nil)},
	} {
		once.send(r)
		if res := once.readResponse(); res.Code != command.CodeDiverged {
			t.Errorf("operation %d of the diverged node: %v %s", r.Op, res.Code, res.Message)
		}
	}
	close(spoilers[bad].release)
	awaitStatus(t, cl, "health", func(s *client.Status) bool {
		n := s.Nodes[bad]
		return !n.Diverged && n.Divergence != nil && n.Divergence.HealedBy >= n.Divergence.At
	})
	calls := stop()
	if calls == 0 {
		t.Error("no calls")
	}
	awaitStatus(t, cl, "equal nodes", converged(3))
	v, err := direct.Query(ctx, "counter", "get")
	if got := mustSingleValue(t, v, err).(int64); got > int64(calls) || role == "follower" && got != int64(calls) {
		t.Errorf("%d after %d calls", got, calls)
	}
}

// keepCalling increments the counter through the given nodes until stop is called. stop returns the
// number of calls. If the leader is the node that diverges, some calls may have an unknown outcome.
func keepCalling(t *testing.T, addrs []string, diverges string) (stop func() int) {
	ctx := context.Background()
	enough, calls := make(chan struct{}), 0
	var caller sync.WaitGroup
	caller.Go(func() {
		cl, err := client.Dial(ctx, client.Config{Addrs: addrs, Timeout: patience})
		if err != nil {
			t.Error(err)
			return
		}
		defer cl.Close()
		for {
			select {
			case <-enough:
				return
			default:
			}
			calls++
			if _, err := cl.Call(ctx, "counter", "inc"); err != nil && (diverges == "follower" || client.CodeOf(err) != client.CodeTimeout) {
				t.Errorf("call %d: %v", calls, err)
				return
			}
		}
	})
	return func() int {
		close(enough)
		caller.Wait()
		return calls
	}
}

func statusOf(t *testing.T, cl *client.Client) *client.NodeStatus {
	t.Helper()
	s, err := cl.NodeStatus(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return s
}
