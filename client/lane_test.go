package client

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A heldRequest has reached a fake node, which responds only when the test says so.
type heldRequest struct {
	wire.Request
	conn    *wiretest.Conn
	session uint64
	serial  uint64
}

func (h heldRequest) respond(t *testing.T, result []byte) {
	t.Helper()
	if err := h.conn.Send(wire.AppendReply(nil, h.ID, result)); err != nil {
		t.Fatal(err)
	}
}

var okResult = command.AppendOK(nil, 7, nil)

// dialHolding connects to a fake node that opens sessions, and passes
// all calls and queries to the test.
func dialHolding(t *testing.T) (*Client, <-chan heldRequest) {
	held, m := make(chan heldRequest, 4*command.SessionWindow), new(fakeStateMachine)
	n := &wiretest.Node{Handle: func(c *wiretest.Conn, r wire.Request, b []byte) []byte {
		switch {
		case r.Op == wire.OpStatus:
			return answerStatus(b, r, nil)
		case opensSession(r):
			return wire.AppendReply(b, r.ID, m.execute(r.Payload))
		}
		head, _, _ := command.Split(r.Payload)
		r.Payload = nil // it aliases the node's buffer
		held <- heldRequest{r, c, head.Session, head.Serial}
		return b
	}}
	addr, err := n.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Stop)
	return dial(t, Config{Addrs: []string{addr}, Timeout: time.Hour}), held
}

// startCall starts a call with an argument of the given size, and returns a channel for its error.
func startCall(c *Client, bytes int, timeout time.Duration) <-chan error {
	payload, _ := EncodeCall("o", "m", strings.Repeat("x", bytes))
	ended := make(chan error, 1)
	c.Do(OpPropose, Linearizable, timeout, payload, func(_ Result, err error) { ended <- err })
	return ended
}

func receive[T any](t *testing.T, ch <-chan T) T {
	t.Helper()
	select {
	case v := <-ch:
		return v
	case <-time.After(wiretest.Patience):
		t.Fatal("nothing arrived")
		panic("unreachable")
	}
}

// One lane has more unanswered calls than its session allows. Calls of another lane, and of the
// client itself, must still be sent, each in a session of its own.
func TestLanesDoNotWaitForEachOther(t *testing.T) {
	c, held := dialHolding(t)
	for range command.SessionWindow + 1 {
		startCall(c.Lane("slow"), 0, 0)
	}
	var slow heldRequest
	for range command.SessionWindow {
		slow = receive(t, held)
	}
	sessions := map[uint64]bool{slow.session: true}
	for _, view := range []*Client{c.Lane("cheap").As("anna"), c} {
		ended := startCall(view, 0, 0)
		h := receive(t, held)
		if sessions[h.session] || h.As != view.Acting() {
			t.Fatalf("sent as %q in session %d; the earlier sessions are %v", h.As, h.session, sessions)
		}
		sessions[h.session] = true
		h.respond(t, okResult)
		if err := receive(t, ended); err != nil {
			t.Error(err)
		}
	}
}

// Names that are used one after the other need only one session. Names that are used at once need
// at most lanesMax, and each stays in its session while it has calls in flight.
func TestLanesReuseSessions(t *testing.T) {
	c, held := dialHolding(t)
	for i := range 3 {
		ended := startCall(c.Lane(fmt.Sprint("one at a time ", i)), 0, 0)
		h := receive(t, held)
		h.respond(t, okResult)
		if receive(t, ended) != nil || h.session != 1 {
			t.Fatalf("call %d used session %d", i, h.session)
		}
	}
	sessionOf := map[int]uint64{}
	for range 2 {
		for i := range lanesMax + 10 {
			startCall(c.Lane(fmt.Sprint(i)), 0, 0)
			h := receive(t, held)
			if was, ok := sessionOf[i]; (ok && was != h.session) || h.session > lanesMax {
				t.Fatalf("lane %d used session %d, and before it %d", i, h.session, was)
			}
			sessionOf[i] = h.session
		}
	}
	c.Close()
	if len(c.bindings) > 0 {
		t.Errorf("%d names are still bound", len(c.bindings))
	}
}
