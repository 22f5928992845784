package node

import (
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
)

// The loop's flushes don't split the responses of a turn, and the end of the turn needs no tick to send them.
func TestResponsesOfATurnShareAWrite(t *testing.T) {
	n, m := newUnstartedNode()
	n.setBudget(replica.NewBudget(0, replica.Fsync))
	c := &clientConn{node: n, out: newOutbox()}
	q := replica.Query{Ticket: replica.Ticket{To: c}}
	n.readers.push(m.Publish(), []replica.Query{q, q})
	w := &readWorker{pool: n.readers, node: n}
	w.client, w.turn = n.readers.take(nil)
	for i := range w.turn {
		w.reply(&w.turn[i].query.Ticket, command.AppendOK(nil, 0, nil))
		n.flushReplies()
		if len(c.out.wake) > 0 {
			t.Fatalf("response %d was flushed before the end of its turn", i)
		}
	}
	w.endTurn(len(w.turn))
	n.flushReplies()
	if len(c.out.wake) == 0 {
		t.Error("the responses were not flushed after their turn")
	}
}

// A response does not wait for a later query of its turn that is blocked.
func TestResponsePassesBlockedQuery(t *testing.T) {
	blocked, proceed := make(chan struct{}, 2), make(chan struct{})
	n := startNode(t, Config{Name: "solo", Single: true, Print: func(string, string) {
		blocked <- struct{}{}
		<-proceed
	}})
	defer n.Kill()
	await(t, n)
	cl := dial(t, n)
	defer cl.Close()
	defer close(proceed)
	deployNamed(t, cl, "x.lua", `local X = object "x"
function X.query:blocks() print("now") end
function X.query:short() end`)
	send := func(method string) chan error {
		done := make(chan error, 1)
		cl.Do(client.OpQuery, client.Linearizable, 0, command.AppendQuery(nil, "x", method, nil), func(_ client.Result, err error) { done <- err })
		return done
	}
	queued := func() int {
		n.readers.mu.Lock()
		defer n.readers.mu.Unlock()
		return n.readers.queued
	}
	send("blocks") // so that the next two wait, and then share a turn
	<-blocked
	short := send("short")
	send("blocks")
	for queued() < 3 {
		time.Sleep(time.Millisecond)
	}
	proceed <- struct{}{}
	if err := <-short; err != nil {
		t.Errorf("got %v, want the result of the short query", err)
	}
}
