package node

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// corrupter corrupts the state of one node. Once the test has armed it, it replaces each call in
// the next log entry with a call that adds 1000 to the counter. It also delays the repair of that
// state: no snapshot can be installed until the release channel is closed.
type corrupter struct {
	armed          atomic.Bool
	closeOnce      sync.Once
	installBlocked chan struct{} // closed when a snapshot is waiting to be installed
	release        chan struct{}
}

func newCorrupter() *corrupter {
	return &corrupter{installBlocked: make(chan struct{}), release: make(chan struct{})}
}

func (c *corrupter) onWork(w *replica.Work) {
	switch {
	case w.Kind == replica.WorkInstall:
		c.closeOnce.Do(func() { close(c.installBlocked) }) // a second snapshot must not close the channel again
		<-c.release
	case w.Kind == replica.WorkApply && w.Entry.Kind == raft.EntryBatch && c.armed.CompareAndSwap(true, false):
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

// startWithCorrupters starts three nodes, each with its own corrupter, and deploys the counter
// object. It waits until the nodes have compared their state digests for the first time.
func startWithCorrupters(t *testing.T, durability string) (nodes []*Node, corrupters []*corrupter, cl *client.Client) {
	t.Helper()
	nodes, addrs := startThree(t, func(_ int, cfg *Config) {
		s := newCorrupter()
		corrupters = append(corrupters, s)
		cfg.Durability, cfg.onWork = durability, s.onWork
		if durability == "memory" {
			cfg.Data = ""
		}
	})
	// Release any node that a corrupter still blocks. Cleanups run in reverse order, so this
	// happens before the nodes are killed.
	t.Cleanup(func() {
		for _, s := range corrupters {
			select {
			case <-s.release:
			default:
				close(s.release)
			}
		}
	})
	cl, err := client.Dial(context.Background(), client.Config{Addrs: addrs, Timeout: patience, Dial: memnet.Dialer(t)})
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
	return nodes, corrupters, cl
}

// The state of one of three nodes is corrupted, first on a follower and then on the leader. That
// node must detect that it has diverged, and reject requests with the code "diverged" until a
// snapshot has repaired its state. The other nodes must keep serving calls in the meantime.
func TestDivergence(t *testing.T) {
	effort.Long(t)
	for _, role := range []string{"follower", "leader"} {
		memnet.Run(t, role, func(t *testing.T) { testDivergence(t, role) })
	}
}

func testDivergence(t *testing.T, role string) {
	ctx := context.Background()
	nodes, corrupters, cl := startWithCorrupters(t, "")
	corrupted := 0
	s, err := cl.Status(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for i, n := range s.Nodes { // the status is sorted by name, so i is also an index into nodes
		if n.Role == role {
			corrupted = i
		}
	}
	direct := dial(t, nodes[corrupted])
	defer direct.Close()

	// Keep making calls through the two healthy nodes. If the corrupted node is the leader, some of
	// these calls may time out.
	var healthyAddrs []string
	for i, n := range nodes {
		if i != corrupted {
			healthyAddrs = append(healthyAddrs, n.cfg.Addr)
		}
	}
	// Until after the repair, the node can't record the divergence, as on a full disk.
	obstacle := filepath.Join(nodes[corrupted].cfg.Data, "diverged.tmp")
	if err := os.MkdirAll(filepath.Join(obstacle, "full"), 0o700); err != nil {
		t.Fatal(err)
	}
	stop := keepCalling(t, healthyAddrs, role)
	corrupters[corrupted].armed.Store(true)
	select {
	case <-corrupters[corrupted].installBlocked:
	case <-time.After(patience):
		stop()
		t.Fatalf("%s has not asked for a snapshot: %+v", nodes[corrupted].Name(), statusOf(t, direct))
	}
	st := statusOf(t, direct)
	if d := st.Divergence; !st.Diverged || d == nil || d.OwnDigest == d.MajorityDigest || d.HealedBy != 0 || d.After >= d.At || d.Count != 1 {
		t.Errorf("status of the diverged node: %+v %+v", st, st.Divergence)
	}
	// Use a raw connection to see the node's response directly. A normal client would retry until
	// its timeout, and then report only the error of its last attempt.
	raw := rawDial(t, nodes[corrupted])
	for _, r := range []wire.Request{
		{Op: wire.OpQuery, TimeoutMs: replica.TimeoutMaxMs, Payload: command.AppendQuery(nil, "counter", "get", nil)},
		{Op: wire.OpPropose, TimeoutMs: replica.TimeoutMaxMs, Payload: command.AppendCall(nil, 0, 0, "counter", "inc", nil)},
	} {
		raw.send(r)
		if res := raw.readResponse(); res.Code != command.CodeDiverged {
			t.Errorf("operation %d of the diverged node: %v %s", r.Op, res.Code, res.Message)
		}
	}
	close(corrupters[corrupted].release)
	awaitStatus(t, cl, "health", func(s *client.Status) bool {
		n := s.Nodes[corrupted]
		return !n.Diverged && n.Divergence != nil && n.Divergence.HealedBy >= n.Divergence.At
	})
	calls := stop()
	if calls == 0 {
		t.Error("no calls")
	}
	awaitStatus(t, cl, "equal nodes", converged(3))
	if err := os.RemoveAll(obstacle); err != nil {
		t.Fatal(err)
	}
	awaitStatus(t, cl, "a record of the repair", func(s *client.Status) bool {
		history, err := persist.OpenPast(nodes[corrupted].cfg.Data, nil)
		if err != nil {
			t.Fatal(err)
		}
		d := s.Nodes[corrupted].Divergence
		recorded, err := history.Divergences()
		return err == nil && d != nil && slices.Contains(recorded, persist.Divergence{From: raft.Index(d.After), To: raft.Index(d.HealedBy)})
	})
	v, err := direct.Query(ctx, "counter", "get")
	if got := mustSingleValue(t, v, err).(int64); got > int64(calls) || (role == "follower" && got != int64(calls)) {
		t.Errorf("%d after %d calls", got, calls)
	}
}

// keepCalling increments the counter in a background loop, through the nodes at the given
// addresses. The returned function ends the loop and returns the number of calls made. Any failed
// call fails the test, except that timeouts are allowed if divergingRole, the role of the node
// whose state will be corrupted, is "leader".
func keepCalling(t *testing.T, addrs []string, divergingRole string) (stop func() int) {
	ctx := context.Background()
	done, calls := make(chan struct{}), 0
	var caller sync.WaitGroup
	caller.Go(func() {
		cl, err := client.Dial(ctx, client.Config{Addrs: addrs, Timeout: patience, Dial: memnet.Dialer(t)})
		if err != nil {
			t.Error(err)
			return
		}
		defer cl.Close()
		for ; ; time.Sleep(5 * time.Millisecond) {
			select {
			case <-done:
				return
			default:
			}
			calls++
			if _, err := cl.Call(ctx, "counter", "inc"); err != nil && (divergingRole == "follower" || client.CodeOf(err) != client.CodeTimeout) {
				t.Errorf("call %d: %v", calls, err)
				return
			}
		}
	})
	return func() int {
		close(done)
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

// An undecided state is recorded until a majority has confirmed or rejected it, even across a restart.
func TestRecordOfAnUndecidedState(t *testing.T) {
	open := persist.Divergence{From: 5, To: persist.Undecided}
	for name, c := range map[string]struct {
		before persist.Divergence
		now    replica.Consistency
		want   persist.Divergence
	}{
		"healthy":   {now: replica.Consistency{Agreed: 5}},
		"begins":    {now: replica.Consistency{Agreed: 5, Undecided: true}, want: open},
		"lasts":     {open, replica.Consistency{Restored: 12, Undecided: true}, open},
		"restarted": {open, replica.Consistency{Restored: 12}, open},
		"confirmed": {open, replica.Consistency{Agreed: 15}, persist.Divergence{From: 5, To: 5}},
		"replaced":  {open, replica.Consistency{Agreed: 15, Restored: 12}, persist.Divergence{From: 5, To: 12}},
		"rejected":  {open, replica.Consistency{Agreed: 5, Last: replica.Divergence{After: 5, At: 15}}, persist.Divergence{From: 5, To: 17}},

		"begins after a restart":          {now: replica.Consistency{Restored: 5, Undecided: true}, want: open},
		"lasts despite an agreement":      {open, replica.Consistency{Agreed: 5, Undecided: true}, open},
		"restarted without a snapshot":    {open, replica.Consistency{}, open},
		"agreed only before the snapshot": {open, replica.Consistency{Agreed: 5, Restored: 12}, open},
	} {
		r := divergenceRecord{latest: c.before}
		if changed := r.observe(c.now, 16); r.latest != c.want || changed != (c.want != c.before) {
			t.Errorf("%s: %v, changed %v; want %v", name, r.latest, changed, c.want)
		}
	}
}
