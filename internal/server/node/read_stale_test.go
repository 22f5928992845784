package node

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/server/watch"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
)

// newUnstartedNode returns a node that runs no goroutines, so that a test can drive it step by
// step. It also returns a state machine to use with that node.
func newUnstartedNode() (*Node, *luafsm.Machine) {
	n := &Node{log: slog.New(slog.DiscardHandler)}
	n.readers = newReaders(n)
	return n, luafsm.New(luafsm.Options{})
}

func TestEntriesPublishOnlyWhenNeeded(t *testing.T) {
	call := command.AppendCall(nil, 0, 0, "counter", "inc", nil)
	deploy := command.AppendDeploy(nil, 0, 0, nil)
	for _, c := range []struct {
		name  string
		cmd   []byte
		count int
		// The last two fields are the expected results. Each says whether the node must publish a
		// read-only version of the state, for stale reads, before it applies the entry. The first
		// is for a node that has had no stale reads, and the second for a node that has just had
		// one.
		wantWithoutReads, wantAfterRead bool
	}{
		{"a call", call, 1, false, true},
		{"pipelined calls", call, batchedCalls, false, false},
		{"a deploy", deploy, 1, true, true},
		{"pipelined deploys", deploy, batchedCalls, false, true},
	} {
		n, m := newUnstartedNode()
		publishes := func() bool {
			n.stale.before(nextEntry(m, slices.Repeat([][]byte{c.cmd}, c.count)...), m)
			return n.stale.version != nil
		}
		if got := publishes(); got != c.wantWithoutReads {
			t.Errorf("%s without a stale reader: published is %v", c.name, got)
		}
		n.readStale(replica.Query{})
		n.serveStale(m, nil)
		if got := publishes(); got != c.wantAfterRead {
			t.Errorf("%s just after a stale read: published is %v", c.name, got)
		}
	}
}

// Clients read the settings whenever they open a session. That is no sign of further stale reads.
func TestReadOfSettingsPublishesNothingLater(t *testing.T) {
	n, m := newUnstartedNode()
	n.readStale(replica.Query{Payload: command.AppendSettings(nil)})
	n.serveStale(m, nil)
	n.stale.before(nextEntry(m, command.AppendCall(nil, 0, 0, "counter", "inc", nil)), m)
	if n.stale.version != nil {
		t.Error("the node holds a version during a short call")
	}
}

// startStalledNode starts a node whose client has only opened a session, and blocks its applier (the
// goroutine that executes calls) just before a call to counter:inc. The returned function unblocks
// the applier. Each call may run at most maxInstructions Lua instructions.
func startStalledNode(t *testing.T, maxInstructions float64) (n *Node, cl *client.Client, resume func()) {
	var stall atomic.Bool
	stalled, resumed := make(chan struct{}), make(chan struct{})
	n = startNode(t, Config{Name: "solo", Single: true, onWork: func(w *replica.Work) {
		if w.Kind == replica.WorkApply && stall.CompareAndSwap(true, false) {
			close(stalled)
			<-resumed
		}
	}})
	t.Cleanup(n.Kill)
	resume = sync.OnceFunc(func() { close(resumed) })
	t.Cleanup(resume)
	await(t, n)
	cl = dial(t, n)
	t.Cleanup(func() { cl.Close() })
	deploy(t, cl)
	if err := cl.SetSetting(t.Context(), "instructions", maxInstructions); err != nil {
		t.Fatal(err)
	}
	stall.Store(true)
	cl.Do(wire.OpPropose, 0, patience, command.AppendCall(nil, 0, 0, "counter", "inc", nil), func(command.Result, error) {})
	<-stalled
	return n, cl, resume
}

// While a potentially long call is running, a stale read must be served from the previous state
// without waiting. That holds even for a node's first stale read, which the node had no reason to
// expect.
func TestFirstStaleReadPassesALongCall(t *testing.T) {
	_, cl, _ := startStalledNode(t, 1e9)
	if v, err := cl.Reading(client.Stale).Query(t.Context(), "counter", "get"); mustSingleValue(t, v, err) != int64(0) {
		t.Errorf("read %v beside a stalled applier", v)
	}
}

// Before a short call, the applier may skip publishing a read-only version of the state. A stale
// read then has to wait for the applier. Once the read has waited longer than staleWait, the
// applier must serve it right after the current call, before finishing its batch of work.
func TestOverdueStaleReadFollowsTheCurrentCall(t *testing.T) {
	n, cl, resume := startStalledNode(t, 1e6)
	got := make(chan []any, 1)
	go func() {
		v, _ := cl.Reading(client.Stale).Query(t.Context(), "counter", "get")
		got <- v
	}()
	for end := time.Now().Add(patience); !n.stale.overdue.Load(); time.Sleep(TickInterval) {
		if time.Now().After(end) {
			t.Fatal("the read did not become overdue")
		}
	}
	// The applier normally serves stale reads after it has reported its finished work to the inbox.
	// Hold the inbox's lock to block that report, so that the read succeeds only if it is served
	// right after the call.
	n.inbox.mu.Lock()
	defer n.inbox.mu.Unlock()
	resume()
	select {
	case v := <-got:
		if mustSingleValue(t, v, nil) != int64(1) {
			t.Errorf("read %v after one call", v)
		}
	case <-time.After(patience):
		t.Error("the read waited for the end of the applier's work")
	}
}

func TestReadsBypassOnlyAnIdleApplier(t *testing.T) {
	n, a := newUnstartedNode()
	read := []replica.Work{{Kind: replica.WorkRead, Queries: []replica.Query{{}}}}
	watching := []replica.Work{{Kind: replica.WorkRead, Queries: []replica.Query{{Ticket: replica.Ticket{To: &watch.Watch{}}}}}}
	bypasses := func(works []replica.Work) bool {
		before := n.readers.queued
		n.queueWork(works)
		return n.readers.queued > before
	}
	finish := func() { n.serveStale(a, n.works.take(nil)) }

	if bypasses(read) {
		t.Error("a read bypassed the applier without a version")
	}
	finish()
	if !bypasses(read) {
		t.Error("a read waited for an idle applier")
	}
	if bypasses(watching) {
		t.Error("a watch bypassed the applier, which must register it")
	}
	finish()
	n.queueWork([]replica.Work{{Kind: replica.WorkApply}})
	if bypasses(read) {
		t.Error("a read overtook an entry that the applier had not begun")
	}
}
