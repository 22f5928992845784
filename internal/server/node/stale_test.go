package node

import (
	"testing"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// steppedNode returns a node without goroutines, and its state machine.
func steppedNode() (*Node, publisher) {
	n := &Node{}
	n.readers = newReaders(n)
	return n, luafsm.New(luafsm.Options{})
}

func TestBatchesPublishOnlyForStaleReaders(t *testing.T) {
	n, a := steppedNode()
	publishes := func(calls int) bool {
		n.stale.before(&replica.Work{Kind: replica.WorkApply, Entry: raft.Entry{Span: uint32(calls)}}, a)
		return n.stale.version != nil
	}
	if !publishes(1) {
		t.Error("no version before a single call")
	}
	if publishes(batchedCalls) {
		t.Error("a version before a batch, although nobody reads stale")
	}
	n.readStale(replica.Query{})
	n.serveStale(a, nil)
	if !publishes(batchedCalls) {
		t.Error("no version before a batch, just after a stale read")
	}
}

func TestReadsBypassOnlyAnIdleApplier(t *testing.T) {
	n, a := steppedNode()
	read := []replica.Work{{Kind: replica.WorkRead, Queries: []replica.Query{{}}}}
	watch := []replica.Work{{Kind: replica.WorkRead, Queries: []replica.Query{{Ticket: replica.Ticket{To: &Watch{}}}}}}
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
	if bypasses(watch) {
		t.Error("a watch bypassed the applier, which must register it")
	}
	finish()
	n.dispatch([]replica.Work{{Kind: replica.WorkApply}})
	if bypasses(read) {
		t.Error("a read overtook an entry that the applier had not begun")
	}
}
