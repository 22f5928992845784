package node

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// In these cases, each letter is a query for that user through a gateway, and each dot is a query of
// another client.
func TestUsersShareTheirClientsTurns(t *testing.T) {
	for _, c := range []struct {
		queued  string
		perTurn int
		want    string
	}{
		{"aaaab", 1, "a b a a a"},
		{"aaaaabbb", 2, "aa bb aa ba"},
		{"abcd...", 1, "a . b . c . d"},
		{"abca..", readsTurnMax, "aabc .."},
	} {
		ts := newReadTurns()
		gateway, other := new(clientConn), new(clientConn)
		for user := range strings.SplitSeq(c.queued, "") {
			q := replica.Query{Ticket: replica.Ticket{To: gateway}, As: user}
			if user == "." {
				q.Ticket.To = other
			}
			ts.add(read{query: q})
		}
		var order strings.Builder
		for len(ts.waiting) > 0 {
			served, turn := ts.begin(nil)
			turn = turn[:min(len(turn), c.perTurn)]
			for _, d := range turn {
				order.WriteString(d.query.As)
			}
			order.WriteString(" ")
			ts.end(served, turn)
			ts.requeue(served)
		}
		if got := strings.TrimSpace(order.String()); got != c.want {
			t.Errorf("%s ran as %q, want %q", c.queued, got, c.want)
		}
		if ts.queued != 0 || len(ts.users) != 0 || len(ts.clients) != 0 {
			t.Errorf("%s left %d queries, %d users and %d clients", c.queued, ts.queued, len(ts.users), len(ts.clients))
		}
	}
}

// A client with unsent results gets no turn. That ends with its cause, or when it would harm others.
func TestPauseOfReadsEnds(t *testing.T) {
	const resultBytes = 1 << 20
	for name, end := range map[string]func(c *clientConn, disconnect func()){
		"the output is sent":      func(c *clientConn, _ func()) { c.out.written() },
		"the client is gone":      func(_ *clientConn, disconnect func()) { disconnect() },
		"the output stays full":   func(*clientConn, func()) { time.Sleep(resultBytes * pausePerByte) },
		"old versions are needed": func(c *clientConn, _ func()) { c.node.pins.horizon.Store(1 << 40) },
		"the queue is filling":    func(c *clientConn, _ func()) { c.node.readers.bytes.Store(1 << 40) },
	} {
		synctest.Test(t, func(t *testing.T) {
			n, m := newUnstartedNode()
			n.setBudget(replica.NewBudget(0, replica.Fsync))
			ctx, disconnect := context.WithCancel(t.Context())
			defer disconnect()
			c := &clientConn{node: n, ctx: ctx}
			c.out.writing = resultBytes
			r := n.readers
			pausedAfter := func(d time.Duration) bool {
				time.Sleep(d)
				r.mu.Lock()
				defer r.mu.Unlock()
				return len(r.waiting) == 0
			}
			q := replica.Query{Ticket: replica.Ticket{To: c}, As: "ann"}
			r.push(m.Publish(), []replica.Query{q, q})
			served, turn := r.take(nil)
			r.put(served, turn[:1], resultBytes)
			if !pausedAfter(time.Second) {
				t.Error("the client was not paused")
			}
			end(c, disconnect)
			if pausedAfter(2 * TickInterval) {
				t.Errorf("the client is still paused, although %s", name)
			}
		})
	}
}

// One user's long queries neither fail for their number, nor keep out any other query.
func TestLongQueriesOfOneUser(t *testing.T) {
	effort.Long(t)
	n := startNode(t, Config{Name: "solo", Single: true})
	defer n.Kill()
	await(t, n)
	cl := dial(t, n)
	defer cl.Close()
	deployNamed(t, cl, "spin.lua", spin+`function Spin.query:long() for _ = 1, 30000 do end end
function Spin.query:short() end`)
	if err := cl.SetSetting(t.Context(), "instructions", 10_000); err != nil {
		t.Fatal(err)
	}
	send := func(ctx context.Context, user, method string, count int) chan error {
		ended := make(chan error, count)
		for range count {
			query := command.AppendQuery(nil, "spin", method, nil)
			cl.As(user).DoContext(ctx, client.OpQuery, client.Stale, patience, query, func(_ client.Result, err error) { ended <- err })
		}
		return ended
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	send(ctx, "ann", "loop", longReadsMax/2)
	n.readers.long.await(t, longReadsMax/2)
	further := send(t.Context(), "ann", "long", 2*longReadsMax)
	if err := <-send(t.Context(), "ann", "short", 1); err != nil {
		t.Errorf("her short query: %v", err)
	}
	if err := <-send(t.Context(), "bob", "long", 1); err != nil {
		t.Errorf("his long query: %v", err)
	}
	if len(further) > 0 {
		t.Errorf("%d of her further queries have ended, want them to wait", len(further))
	}
	cancel()
	for range cap(further) {
		if err := <-further; err != nil {
			t.Fatalf("her further query: %v", err)
		}
	}
	awaitCondition(t, "the queries to be released", func() bool { return n.readers.bytes.Load() == 0 })
}
