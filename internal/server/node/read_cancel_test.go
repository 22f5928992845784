package node

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
)

// In these cases, a1 queues the query with id 1 for user a, and -1 cancels it. A turn begins at "(",
// and ends at ")" after one query.
func TestCancellationsAndTurns(t *testing.T) {
	for _, c := range []struct{ steps, cancelled, ran string }{
		{"a1 a2 a3 b4 -2", "2", "143"},
		{"a1 a2 a3 -3 -1 a4", "31", "24"},
		{"a1 b2 c3 -2 -9", "2", "13"},
		{"a1 b2 -1 -2 -2", "12", ""},
		{"a1 -1 a1 a2 -2", "12", "1"},
		{"a1 a2 b3 ( -1 -2 )", "2", "13"},
		{"a1 ( a2 -2 )", "2", "1"},
		// The first query has been answered, so the client reuses its id.
		{"a1 ( -1 b1 )", "", "11"},
		{"a1 -9 ( b1 ) -1", "1", "1"},
	} {
		ts := newReadTurns()
		gateway := new(clientConn)
		var cancelled, ran, turn []read
		var served *clientReads
		endTurn := func() {
			ran = append(ran, turn[0])
			cancelled = append(cancelled, ts.end(served, turn[:1])...)
			ts.requeue(served)
		}
		for step := range strings.FieldsSeq(c.steps) {
			switch step[0] {
			case '(':
				served, turn = ts.begin(nil)
			case ')':
				endTurn()
			case '-':
				id := uint64(step[1] - '0')
				cancelled = append(cancelled, ts.cancel(new(clientConn), id)...)
				cancelled = append(cancelled, ts.cancel(gateway, id)...)
			default:
				ts.add(read{query: replica.Query{Ticket: replica.Ticket{To: gateway, ID: uint64(step[1] - '0')}, As: step[:1]}})
			}
		}
		for ts.hasWaiting() {
			served, turn = ts.begin(nil)
			endTurn()
		}
		ids := func(reads []read) (text string) {
			for _, d := range reads {
				text += fmt.Sprint(d.query.Ticket.ID)
			}
			return text
		}
		if ids(cancelled) != c.cancelled || ids(ran) != c.ran {
			t.Errorf("%s cancelled %q and ran %q, want %q and %q", c.steps, ids(cancelled), ids(ran), c.cancelled, c.ran)
		}
		if ts.queued != 0 || len(ts.users) != 0 || len(ts.clients) != 0 {
			t.Errorf("%s left %d queries, %d users and %d clients", c.steps, ts.queued, len(ts.users), len(ts.clients))
		}
	}
}

// searcher is a node whose query app:search reports each start.
type searcher struct {
	t       *testing.T
	node    *Node
	started atomic.Int64
}

func newSearcher(t *testing.T, onStart func()) *searcher {
	s := &searcher{t: t}
	s.node = startNode(t, Config{Name: "solo", Single: true, Print: func(_, _ string) {
		s.started.Add(1)
		onStart()
	}})
	t.Cleanup(s.node.Kill)
	await(t, s.node)
	cl := s.dial()
	deployNamed(t, cl, "app.lua", `local App = object "app"
function App.query:search(rows) print() for _ = 1, rows do end end`)
	if err := cl.SetSetting(t.Context(), "instructions", 10_000); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *searcher) dial() *client.Client {
	cl := dial(s.t, s.node)
	s.t.Cleanup(func() { cl.Close() })
	return cl
}

func (s *searcher) search(ctx context.Context, cl *client.Client, rows, count int) chan error {
	ended := make(chan error, count)
	args, _ := client.EncodeArgs(rows)
	for range count {
		cl.DoContext(ctx, wire.OpQuery, client.Linearizable, patience, command.AppendQuery(nil, "app", "search", args), func(_ client.Result, err error) { ended <- err })
	}
	return ended
}

func (s *searcher) expectAll(ended chan error, want string) {
	s.t.Helper()
	for range cap(ended) {
		if err := <-ended; !strings.Contains(fmt.Sprint(err), want) {
			s.t.Fatalf("got %v, want %s", err, want)
		}
	}
}

func (s *searcher) awaitQueued(n int) {
	s.t.Helper()
	r := s.node.readers
	awaitCondition(s.t, fmt.Sprint(n, " queued queries"), func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.queued == n
	})
}

// While other clients keep all readers busy, cancelled queries leave the queue and never run. The
// client's other queries stay.
func TestCancelledQueriesLeaveTheQueue(t *testing.T) {
	resume := make(chan struct{})
	s := newSearcher(t, func() {
		select {
		case <-resume:
		case <-t.Context().Done():
		}
	})
	workers := s.node.readers.workers
	var kept []chan error
	for range workers {
		kept = append(kept, s.search(t.Context(), s.dial(), 1, 1))
	}
	awaitCondition(t, "busy readers", func() bool { return s.started.Load() == int64(workers) })
	gateway := s.dial()
	ctx, cancel := context.WithCancel(t.Context())
	abandoned := s.search(ctx, gateway.As("ann"), 1, 120)
	kept = append(kept, s.search(t.Context(), gateway.As("ann"), 1, 1), s.search(t.Context(), gateway.As("bob"), 1, 1))
	s.awaitQueued(len(kept) + cap(abandoned))

	cancel()
	s.expectAll(abandoned, "the query was cancelled")
	s.awaitQueued(len(kept))
	close(resume)
	for _, ended := range kept {
		s.expectAll(ended, "<nil>")
	}
	if got := s.started.Load(); got != int64(len(kept)) {
		t.Errorf("%d searches started, want %d", got, len(kept))
	}
	awaitCondition(t, "the queries to be released", func() bool { return s.node.readers.bytes.Load() == 0 })
}

// Queries that wait for their user's long queries end when they are cancelled, although those continue.
func TestCancelledQueriesDoNotStartAgain(t *testing.T) {
	const endless = 1_000_000_000
	s := newSearcher(t, func() {})
	ann := s.dial().As("ann")
	first, cancelFirst := context.WithCancel(t.Context())
	defer cancelFirst()
	running := s.search(first, ann, endless, longReadsMax/2)
	s.node.readers.long.await(t, cap(running))
	ctx, cancel := context.WithCancel(t.Context())
	abandoned := s.search(ctx, ann, endless, 100)
	all := int64(cap(running) + cap(abandoned))
	awaitCondition(t, "each search to be tried", func() bool { return s.started.Load() == all })
	last := s.search(t.Context(), ann, 30_000, 1)

	cancel()
	s.expectAll(abandoned, "the query was cancelled")
	cancelFirst()
	s.expectAll(running, "the query was cancelled")
	s.expectAll(last, "<nil>")
	if got := s.started.Load() - all; got > 2 {
		t.Errorf("%d more searches started, want only the last one and its repetition", got)
	}
	awaitCondition(t, "the queries to be released", func() bool { return s.node.readers.bytes.Load() == 0 })
}
