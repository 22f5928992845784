package client

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// unsent returns how many requests wait for room in one of the client's windows.
func unsent(c *Client) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.queries.waiting)
	for _, l := range c.lanes {
		if l.sess != nil {
			n += len(l.sess.waiting)
		}
	}
	return n
}

// While the node doesn't respond, only the first window of a burst is sent. A call that waits until
// its deadline fails with no effect. Responses then widen the window, and the rest is sent in order.
func TestBurstWaitsInTheClient(t *testing.T) {
	const calls, fit = 40, 4
	c, held := dialHolding(t)
	var ended []<-chan error
	for range calls {
		ended = append(ended, startCall(c, windowBytesMin/fit, 0))
	}
	var sent []heldRequest
	for range fit {
		sent = append(sent, receive(t, held))
	}
	wantCode(t, receive(t, startCall(c, 0, time.Millisecond)), CodeOverloaded, "nothing happened")
	if n := unsent(c); n != calls-fit {
		t.Fatalf("%d of %d calls wait", n, calls)
	}
	for i := range calls {
		if i >= fit {
			sent = append(sent, receive(t, held))
		}
		sent[i].respond(t, okResult)
		if receive(t, ended[i]) != nil || sent[i].serial != uint64(i+1) {
			t.Fatalf("call %d was sent as number %d, or failed", i+1, sent[i].serial)
		}
	}
}

// Large queries have a window of their own, which small queries bypass.
func TestLargeQueriesWaitInTheClient(t *testing.T) {
	c, held := dialHolding(t)
	ended := make(chan error, 4)
	query := func(bytes int, timeout time.Duration) {
		payload, _ := EncodeQuery("o", "q", strings.Repeat("x", bytes))
		c.Do(OpQuery, Linearizable, timeout, payload, func(_ Result, err error) { ended <- err })
	}
	query(windowBytesMin, 0)
	query(windowBytesMin, 0)
	query(windowBytesMin, time.Millisecond)
	query(1, 0)
	wantCode(t, receive(t, ended), CodeOverloaded, "nothing happened")
	large, small := receive(t, held), receive(t, held)
	if n := unsent(c); n != 1 {
		t.Fatalf("%d queries wait", n)
	}
	small.respond(t, okResult)
	large.respond(t, okResult)
	receive(t, held).respond(t, okResult)
	for range 3 {
		if err := receive(t, ended); err != nil {
			t.Error(err)
		}
	}
}

// A query that is cancelled while it waits for the window is never sent.
func TestCancelledQueryLeavesTheWindow(t *testing.T) {
	c, held := dialHolding(t)
	payload, _ := EncodeQuery("o", "q", strings.Repeat("x", windowBytesMin))
	c.Do(OpQuery, Linearizable, 0, payload, func(Result, error) {})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	c.DoContext(ctx, OpQuery, Linearizable, 0, payload, func(_ Result, err error) { ended <- err })
	cancel()
	receive(t, held).respond(t, okResult)
	select {
	case err := <-ended:
		wantCode(t, err, CodeTimeout, "the query was cancelled")
	case <-held:
		t.Error("the query was sent")
	}
}

// A window settles at about a second's worth of what a link carries, in either direction. A long
// latency that is not due to queueing makes it larger, not smaller.
func TestWindowFollowsTheLink(t *testing.T) {
	const bytesPerSecond, size = 1e6, 10_000
	for _, link := range []struct {
		name              string
		request, response int
		latency           time.Duration
		atLeast, atMost   time.Duration
	}{
		{"large requests", size, 0, 10 * time.Millisecond, 800 * time.Millisecond, 1300 * time.Millisecond},
		{"large responses", 0, size, 10 * time.Millisecond, 800 * time.Millisecond, 1300 * time.Millisecond},
		{"a slow cluster", size, 0, 1200 * time.Millisecond, 2 * time.Second, 4 * time.Second},
	} {
		c, s := &Client{core: &core{}}, new(session)
		var inFlight []*request
		var now int64
		for range 3000 {
			for len(inFlight) < command.SessionWindow && float64(s.bytes) < max(s.size(now), windowBytesMin) {
				r := &request{sess: s, payload: make([]byte, link.request+1), timeoutMs: 10_000, sentAt: now}
				s.add(r)
				inFlight = append(inFlight, r)
			}
			r := inFlight[0]
			now = max(now+int64(size*time.Second/bytesPerSecond), r.sentAt+int64(link.latency))
			c.measure(r, link.response, now)
			r.leaveWindow()
			inFlight = inFlight[1:]
		}
		if worth := time.Duration(len(inFlight)) * size * time.Second / bytesPerSecond; worth < link.atLeast || worth > link.atMost {
			t.Errorf("%s: the link needs %v for what is in flight", link.name, worth)
		}
	}
}

// When room appears, waiting calls with too little time left are rejected rather than sent. Such a
// call may wait behind one with more time, as a retry does.
func TestLateCallIsNotSent(t *testing.T) {
	c, held := dialHolding(t)
	startCall(c, windowBytesMin, 0)
	first := receive(t, held)
	late, timely, retry := startCall(c, 0, 0), startCall(c, 0, 0), startCall(c, 0, 0)
	c.mu.Lock()
	waiting := c.lanes[0].sess.waiting
	for i := 0; i < len(waiting); i += 2 {
		waiting[i].limit = c.now() + int64(answerMargin)
	}
	c.mu.Unlock()
	first.respond(t, okResult)
	wantCode(t, receive(t, late), CodeOverloaded, "nothing happened")
	wantCode(t, receive(t, retry), CodeOverloaded, "nothing happened")
	receive(t, held).respond(t, okResult)
	if receive(t, timely) != nil {
		t.Error("the other call failed")
	}
}

// A retry may find room in the window at once, and yet have too little time for a busy link.
func TestLateRetryIsNotSent(t *testing.T) {
	c, held := dialHolding(t)
	startCall(c, windowBytesMin, 0)
	receive(t, held)
	c.mu.Lock()
	w := &c.lanes[0].sess.window
	w.answered, w.answeredAt, w.latency, w.horizon = 100*windowBytesMin, c.now(), time.Minute, time.Minute
	c.mu.Unlock()
	payload, _ := EncodeCall("o", "m")
	_, err := c.once(t.Context(), request{op: OpPropose, payload: payload, spent: time.Hour}, time.Second)
	wantCode(t, err, CodeOverloaded, "nothing happened")
}

// A deferred attempt had no effect. So the call is retried with the same sequence number, and a
// later rejection is definite. Only the last attempt is final.
func TestDeferredCallIsRetried(t *testing.T) {
	c, held := dialHolding(t)
	ended := startCall(c, 0, 0)
	first := receive(t, held)
	c.mu.Lock()
	c.cur.slots[first.ID].limit = c.now() + int64(20*time.Minute) // a third of the timeout
	c.mu.Unlock()
	first.respond(t, command.AppendDeferred(nil))
	last := receive(t, held)
	if first.Final || !last.Final || last.serial != first.serial {
		t.Errorf("the attempts are %+v and %+v", first, last)
	}
	last.respond(t, errorResult(CodeOverloaded))
	wantCode(t, receive(t, ended), CodeOverloaded, "not now")
}

// When a session expires, its calls are in flight, waiting for room, or yet to be made. All of them
// must reach the new session in order.
func TestExpiredSessionKeepsTheOrder(t *testing.T) {
	const calls, fit = 8, 4
	c, held := dialHolding(t)
	var ended []<-chan error
	for range calls - 1 {
		ended = append(ended, startCall(c, windowBytesMin/fit, 0))
	}
	var sent []heldRequest
	for range fit {
		sent = append(sent, receive(t, held))
	}
	sent[1].respond(t, errorResult(CodeSession))
	sent[0].respond(t, errorResult(CodeSession))
	if _, err := c.Exec(t.Context(), wire.OpStatus, Stale, nil); err != nil { // its response follows those two
		t.Fatal(err)
	}
	ended = append(ended, startCall(c, 0, 0))
	sent[2].respond(t, errorResult(CodeSession))
	sent[3].respond(t, errorResult(CodeSession))

	for i := range calls {
		r := receive(t, held)
		r.respond(t, okResult)
		if r.session == sent[0].session || r.serial != uint64(i+1) {
			t.Fatalf("request %d has number %d in session %d", i+1, r.serial, r.session)
		}
		select {
		case err := <-ended[i]:
			if err != nil {
				t.Fatal(err)
			}
		case <-time.After(10 * time.Second):
			t.Fatalf("another call was sent in the place of call %d", i+1)
		}
	}
}
