package node

import (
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

// steppedNode returns a node without goroutines, and its state machine.
func steppedNode() (*Node, *luafsm.Machine) {
	n := &Node{}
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
		// Both fields say whether the applier should publish a version of the state for readers
		// before it applies the entry. The field "alone" applies to a node that has had no stale
		// reads. The field "beside" applies to a node that has just served one.
		alone, beside bool
	}{
		{"a call", call, 1, false, true},
		{"pipelined calls", call, batchedCalls, false, false},
		{"a deploy", deploy, 1, true, true},
		{"pipelined deploys", deploy, batchedCalls, false, true},
	} {
		n, m := steppedNode()
		publishes := func() bool {
			n.stale.before(nextEntry(m, slices.Repeat([][]byte{c.cmd}, c.count)...), m)
			return n.stale.version != nil
		}
		if got := publishes(); got != c.alone {
			t.Errorf("%s without a stale reader: published is %v", c.name, got)
		}
		n.readStale(replica.Query{})
		n.serveStale(m, nil)
		if got := publishes(); got != c.beside {
			t.Errorf("%s just after a stale read: published is %v", c.name, got)
		}
	}
}

// stalledNode returns a node that has never served a stale read. Its applier is blocked just before
// a call to counter:inc, and continues when resume is called. The parameter instructions is the
// instruction budget of a call.
func stalledNode(t *testing.T, instructions float64) (n *Node, cl *client.Client, resume func()) {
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
	if err := cl.SetSetting(t.Context(), "instructions", instructions); err != nil {
		t.Fatal(err)
	}
	stall.Store(true)
	cl.Do(wire.OpPropose, 0, patience, command.AppendCall(nil, 0, 0, "counter", "inc", nil), func(command.Result, error) {})
	<-stalled
	return n, cl, resume
}

// Even the first stale read does not wait for a long-running call.
func TestFirstStaleReadPassesALongCall(t *testing.T) {
	_, cl, _ := stalledNode(t, 1e9)
	if v, err := cl.Reading(client.Stale).Query(t.Context(), "counter", "get"); mustSingleValue(t, v, err) != int64(0) {
		t.Errorf("read %v beside a stalled applier", v)
	}
}

// If the applier has published no version of the state for readers, a stale read must wait for the
// applier. Once the read is overdue, it is served right after the current call, without waiting for
// the rest of the applier's work.
func TestOverdueStaleReadFollowsTheCurrentCall(t *testing.T) {
	n, cl, resume := stalledNode(t, 1e6)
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
	// Block the applier at the end of its work, before it would normally serve stale reads. The
	// read can then only be served right after the call.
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
	n, a := steppedNode()
	read := []replica.Work{{Kind: replica.WorkRead, Queries: []replica.Query{{}}}}
	watching := []replica.Work{{Kind: replica.WorkRead, Queries: []replica.Query{{Ticket: replica.Ticket{To: &watch.Watch{}}}}}}
	bypasses := func(works []replica.Work) bool {
		before := n.readers.queued
		n.dispatch(works)
		return n.readers.queued > before
	}
	finish := func() { n.serveStale(a, n.works.take(nil)) }

	if bypasses(read) {
		t.Error("a read bypassed the applier without a version")
	}
	if finish(); !bypasses(read) {
		t.Error("a read waited for an idle applier")
	}
	if bypasses(watching) {
		t.Error("a watch bypassed the applier, which must register it")
	}
	finish()
	n.dispatch([]replica.Work{{Kind: replica.WorkApply}})
	if bypasses(read) {
		t.Error("a read overtook an entry that the applier had not begun")
	}
}
