package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A fakeStateMachine stands in for the replicated state machine, and is shared by all of a test's
// fake nodes. It opens sessions and, like the real state machine, executes a retried call only
// once. It recognizes a retry by the call's session and sequence number.
type fakeStateMachine struct {
	mu       sync.Mutex
	sessions map[uint64]map[uint64]int64 // each session's results, by sequence number
	settings []SettingInfo
	opened   uint64
	value    int64
	tries    []string // each command received, as "session/sequence number/acknowledged number"
}

// execute runs a command and returns its encoded result.
func (m *fakeStateMachine) execute(payload []byte) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := codec.NewDecoder(payload)
	h, err := command.DecodeHead(&d)
	if err != nil {
		panic(err)
	}
	one := func(n int64) []byte { return codec.AppendInt(codec.AppendArrayLen(nil, 1), n) }
	if h.Kind == command.Open {
		if m.sessions == nil {
			m.sessions = map[uint64]map[uint64]int64{}
		}
		m.opened++
		m.sessions[m.opened] = map[uint64]int64{}
		return command.AppendOK(nil, m.opened, one(int64(m.opened)))
	}
	if !h.In {
		panic(fmt.Sprintf("%x is in no session", payload))
	}
	m.tries = append(m.tries, fmt.Sprintf("%d/%d/%d", h.Session, h.Serial, h.Acked))
	results, ok := m.sessions[h.Session]
	if !ok {
		return command.AppendError(nil, 1, command.CodeSession, "expired", "", nil)
	}
	if h.Serial <= h.Acked {
		panic("an acknowledged call is asked again")
	}
	if _, again := results[h.Serial]; !again {
		m.value++
		results[h.Serial] = m.value
	}
	return command.AppendOK(nil, h.Serial, one(results[h.Serial]))
}

func (m *fakeStateMachine) expire() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sessions = map[uint64]map[uint64]int64{}
}

func (m *fakeStateMachine) log() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return fmt.Sprint(m.tries)
}

// startNode starts a fake node that executes requests on the shared state machine, and returns the
// node's address. The optional function injectFault receives the result of each request, except for
// requests that open a session. It returns the result to send instead, or nil to send no response.
func (m *fakeStateMachine) startNode(t *testing.T, injectFault func(c *wiretest.Conn, r wire.Request, result []byte) []byte) string {
	n := &wiretest.Node{Settings: m.settings, Handle: func(c *wiretest.Conn, r wire.Request, b []byte) []byte {
		if r.Op == wire.OpStatus {
			return answerStatus(b, r, nil)
		}
		result := m.execute(r.Payload)
		if injectFault != nil && !opensSession(r) {
			if result = injectFault(c, r, result); result == nil {
				return b
			}
		}
		return wire.AppendReply(b, r.ID, result)
	}}
	return serve(t, n, memnet.Addrs(t, 1)[0])
}

func errorResult(code Code) []byte { return command.AppendError(nil, 0, code, "not now", "", nil) }

// A call is executed, but the client can't tell, because the connection is lost or the node
// responds with a timeout error. The client must retry the call with the same sequence number, so
// that the call executes exactly once.
func TestLostResponseIsRetried(t *testing.T) {
	for name, injectFault := range map[string]func(c *wiretest.Conn) []byte{
		"connection lost": func(c *wiretest.Conn) []byte { c.Close(); return nil },
		"timeout":         func(*wiretest.Conn) []byte { return errorResult(CodeTimeout) },
	} {
		t.Run(name, func(t *testing.T) {
			m := new(fakeStateMachine)
			var calls atomic.Int32
			lossy := func(c *wiretest.Conn, _ wire.Request, result []byte) []byte {
				switch calls.Add(1) {
				case 2:
					return injectFault(c)
				// The first retry gets a no_leader error. That does not tell the client whether the
				// original attempt was executed.
				case 3:
					return errorResult(CodeNoLeader)
				}
				return result
			}
			c := dial(t, Config{Addrs: []string{m.startNode(t, lossy), m.startNode(t, lossy)}})
			for i := range 4 {
				v, err := c.Call(context.Background(), "o", "m")
				if err != nil || v[0] != int64(i+1) {
					t.Fatalf("%v, %v, want %d", v, err, i+1)
				}
			}
			if got, want := m.log(), "[1/1/0 1/2/1 1/2/1 1/2/1 1/3/2 1/4/3]"; got != want {
				t.Errorf("%s, want %s", got, want)
			}
		})
	}
}

// A call's first attempt has an unknown outcome, and its retry is denied, as if the user had lost a
// permission in between. The first attempt may have executed, so the call must fail with timeout
// (outcome unknown), not with denied. The next call, whose only attempt is denied, must fail with
// denied.
func TestDeniedAfterALostResponse(t *testing.T) {
	m := new(fakeStateMachine)
	var calls atomic.Int32
	c := dial(t, Config{Addrs: []string{m.startNode(t, func(*wiretest.Conn, wire.Request, []byte) []byte {
		if calls.Add(1) == 1 {
			return errorResult(CodeTimeout)
		}
		return errorResult(CodeDenied)
	})}})
	for _, want := range []Code{CodeTimeout, CodeDenied} {
		var e *Error
		if _, err := c.Call(context.Background(), "o", "m"); !errors.As(err, &e) || e.Code != want {
			t.Errorf("%v, want %v", err, want)
		}
	}
}

// A node executes a call but never responds. When the attempt times out, the client must retry the
// call on another node. The retry must have the same session and sequence number, so that the call
// executes only once.
func TestSilentAttempt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m := new(fakeStateMachine)
		ignored := make(chan struct{}, 1)
		c := dial(t, Config{Addrs: m.startFaultyPair(t, func(*wiretest.Conn) []byte { signal(ignored); return nil })})
		end := make(chan outcome, 1)
		c.Do(wire.OpPropose, Linearizable, 0, command.AppendCall(nil, 0, 0, "o", "m", nil), func(r command.Result, err error) { end <- outcome{r, err} })
		for {
			select {
			case <-ignored:
				expireAttempts(c)
			case o := <-end:
				if o.err != nil || !regexp.MustCompile(`^\[1/1/0( 1/1/0)+\]$`).MatchString(m.log()) {
					t.Errorf("%v, %s", o.err, m.log())
				}
				return
			}
		}
	})
}

// expireAttempts makes the attempts of all calls in flight time out, so that a test need not wait.
func expireAttempts(c *Client) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.conns {
		for _, r := range k.slots {
			if r != nil && r.sess != nil {
				r.tryEnd = 0
			}
		}
	}
	c.wakeAt(0)
}

// startFaultyPair starts two fake nodes and returns their addresses. The first node to receive a
// call becomes faulty. That node still executes every call, but responds with the result of the
// function fault, or not at all if that result is nil. The other node works normally.
func (m *fakeStateMachine) startFaultyPair(t *testing.T, fault func(*wiretest.Conn) []byte) (addrs []string) {
	var faulty atomic.Int32
	for id := int32(1); id <= 2; id++ {
		addrs = append(addrs, m.startNode(t, func(c *wiretest.Conn, _ wire.Request, result []byte) []byte {
			faulty.CompareAndSwap(0, id)
			if faulty.Load() == id {
				return fault(c)
			}
			return result
		}))
	}
	return addrs
}

// One of two nodes executes calls, but always loses their results. Retrying on that node can't
// help, so the client must retry on the other node. The call must execute exactly once.
func TestRetryLeavesAFaultyNode(t *testing.T) {
	for name, fault := range map[string]func(*wiretest.Conn) []byte{
		"connection lost": func(c *wiretest.Conn) []byte { c.Close(); return nil },
		"timeout":         func(*wiretest.Conn) []byte { return errorResult(CodeTimeout) },
	} {
		t.Run(name, func(t *testing.T) {
			m := new(fakeStateMachine)
			c := dial(t, Config{Addrs: m.startFaultyPair(t, fault)})
			if v, err := c.Call(t.Context(), "o", "m"); err != nil || v[0] != int64(1) {
				t.Errorf("got %v, %v after the attempts %s; want 1", v, err, m.log())
			}
		})
	}
}

func TestSessionExpired(t *testing.T) {
	m := new(fakeStateMachine)
	expireAfterNextCall := new(atomic.Bool)
	c := dial(t, Config{Addrs: []string{m.startNode(t, func(c *wiretest.Conn, _ wire.Request, result []byte) []byte {
		if expireAfterNextCall.Swap(false) {
			m.expire()
			c.Close()
			return nil
		}
		return result
	})}})
	ctx := context.Background()
	if _, err := c.Call(ctx, "o", "m"); err != nil {
		t.Fatal(err)
	}
	// The session expires between calls, so the next call can safely use a new session.
	m.expire()
	if v, err := c.Call(ctx, "o", "m"); err != nil || v[0] != int64(2) {
		t.Fatalf("%v, %v", v, err)
	}
	// This time the fake node executes the call, then expires the session and drops the response.
	// The client can't learn the result, so the call's outcome is unknown.
	expireAfterNextCall.Store(true)
	_, err := c.Call(ctx, "o", "m")
	wantCode(t, err, CodeTimeout, "the session expired before the call's result arrived; outcome unknown")
	if v, err := c.Call(ctx, "o", "m"); err != nil || v[0] != int64(4) {
		t.Fatalf("%v, %v", v, err)
	}
	if got, want := m.log(), "[1/1/0 1/2/1 2/1/0 2/2/1 2/2/1 3/1/0]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// The client does not retry forever if the cluster rejects every session as
// unknown.
func TestSessionNeverAccepted(t *testing.T) {
	m := new(fakeStateMachine)
	c := dial(t, Config{Addrs: []string{m.startNode(t, func(*wiretest.Conn, wire.Request, []byte) []byte { return errorResult(command.CodeSession) })}})
	_, err := c.Call(context.Background(), "o", "m")
	wantCode(t, err, CodeSession, "not now")
}

// The first request to open a session gets a no_leader error, and the second loses its connection.
// The client must keep retrying, and the call that waits for the session must then succeed.
func TestSessionOpening(t *testing.T) {
	m := new(fakeStateMachine)
	var openRequests atomic.Int32
	n := &wiretest.Node{Handle: func(c *wiretest.Conn, r wire.Request, b []byte) []byte {
		switch {
		case r.Op == wire.OpStatus:
			return answerStatus(b, r, nil)
		case opensSession(r) && openRequests.Add(1) == 1:
			return wire.AppendReply(b, r.ID, errorResult(CodeNoLeader))
		case opensSession(r) && openRequests.Load() == 2:
			c.Close()
			return b
		}
		return wire.AppendReply(b, r.ID, m.execute(r.Payload))
	}}
	addr, err := n.Start()
	if err != nil {
		t.Fatal(err)
	}
	defer n.Stop()
	c := dial(t, Config{Addrs: []string{addr}})
	if v, err := c.Call(context.Background(), "o", "m"); err != nil || v[0] != int64(1) {
		t.Fatalf("%v, %v", v, err)
	}
	if got, want := m.log(), "[1/1/0]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// A session may have at most command.SessionWindow calls in flight, so the client must queue any
// further calls, and send them in the order in which they were made. The node responds in random
// order. The client must never acknowledge a call whose response it has not received.
func TestSessionWindow(t *testing.T) {
	const total = 3000
	var mu sync.Mutex
	var unanswered []wire.Request
	var unansweredSeqs []uint64 // the sequence numbers of the unanswered requests
	var highest uint64          // the highest sequence number received
	// Each call has its own method name, which tells the node the call's position in the order of
	// calls (1 for the first).
	method := func(position uint64) string { return fmt.Sprintf("call%04d", position) }
	full := make(chan struct{}, 1)
	h := func(c *wiretest.Conn, r wire.Request, b []byte) []byte {
		d := codec.NewDecoder(r.Payload)
		head, err := command.DecodeHead(&d)
		if err != nil || head.Serial-head.Acked > command.SessionWindow {
			t.Errorf("%+v, %v", head, err)
		}
		mu.Lock()
		defer mu.Unlock()
		if head.Serial > highest+1 || !bytes.Contains(r.Payload, []byte(method(head.Serial))) {
			t.Errorf("out of order: %q has the sequence number %d, and arrived after %d", r.Payload, head.Serial, highest)
		}
		highest = max(highest, head.Serial)
		unansweredSeqs = append(unansweredSeqs, head.Serial)
		if head.Acked >= slices.Min(unansweredSeqs) {
			t.Errorf("%d are acknowledged, %d is not answered", head.Acked, slices.Min(unansweredSeqs))
		}
		if unanswered = append(unanswered, r); len(unanswered) == command.SessionWindow || head.Serial == total {
			select {
			case full <- struct{}{}:
			default:
			}
		}
		return b
	}
	conns := make(chan *wiretest.Conn, 1)
	c := dial(t, Config{Addrs: []string{startFakeNode(t, &wiretest.Node{}, nil, func(c *wiretest.Conn, r wire.Request, b []byte) []byte {
		select {
		case conns <- c:
		default:
		}
		return h(c, r, b)
	})}})
	var ended sync.WaitGroup
	ended.Add(total)
	for i := range uint64(total) {
		c.Do(wire.OpPropose, Linearizable, 0, command.AppendCall(nil, 0, 0, "o", method(i+1), nil), func(_ command.Result, err error) {
			if err != nil {
				t.Error(err)
			}
			ended.Done()
		})
	}
	nc := <-conns
	for left := total; left > 0; {
		<-full
		mu.Lock()
		rand.Shuffle(len(unanswered), func(i, j int) { unanswered[i], unanswered[j] = unanswered[j], unanswered[i] })
		var b []byte
		for _, r := range unanswered {
			if err := nc.Send(answerOK(b, r)); err != nil {
				t.Error(err)
			}
		}
		left -= len(unanswered)
		unanswered, unansweredSeqs = unanswered[:0], unansweredSeqs[:0]
		mu.Unlock()
	}
	ended.Wait()
	if floor := c.lanes[0].sess.floor; floor != total {
		t.Errorf("the floor is %d", floor)
	}
}

// A session's floor is the sequence number up to which all calls have finished. It must always be
// one less than the lowest sequence number that is still in flight.
func TestSessionFloor(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	var s session
	inFlight := map[uint64]bool{}
	for range 100_000 {
		if s.serial-s.floor < command.SessionWindow && rng.IntN(2) == 0 {
			s.serial++
			inFlight[s.serial] = true
		} else if s.serial > s.floor {
			serial := s.floor + 1 + rng.Uint64N(s.serial-s.floor)
			if inFlight[serial] {
				delete(inFlight, serial)
				s.over(serial)
			}
		}
		if s.serial > s.floor && !inFlight[s.floor+1] {
			t.Fatalf("the floor is %d, and %d has ended", s.floor, s.floor+1)
		}
	}
	for serial := range inFlight {
		if serial <= s.floor {
			t.Fatalf("the floor is %d, and %d is open", s.floor, serial)
		}
	}
}

// Closing a client fails every call that is waiting for a session or for a
// retry.
func TestCloseInSession(t *testing.T) {
	m := new(fakeStateMachine)
	attempts := make(chan struct{}, 100)
	c := dial(t, Config{Addrs: []string{m.startNode(t, func(*wiretest.Conn, wire.Request, []byte) []byte {
		select {
		case attempts <- struct{}{}:
		default:
		}
		return errorResult(CodeTimeout)
	})}})
	ended := make(chan error, 10)
	for range cap(ended) {
		c.Do(wire.OpPropose, Linearizable, 0, command.AppendCall(nil, 0, 0, "o", "m", nil), func(_ command.Result, err error) { ended <- err })
	}
	<-attempts
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	for range cap(ended) {
		err := <-ended
		var e *Error
		if !errors.As(err, &e) || (e.Code != CodeTimeout && e.Code != CodeClosed) {
			t.Error(err)
		}
	}
}

// A query has had no response within the timeout for one attempt. The client must retry it on
// another node only if its node has gone completely silent (the case "silent"). The client must
// keep waiting if the node still responds to status requests ("answers status"), or is in the
// middle of sending the query's response ("mid-response").
func TestOverdueQuery(t *testing.T) {
	for _, behaviour := range []string{"silent", "answers status", "mid-response"} {
		t.Run(behaviour, func(t *testing.T) {
			var hangs atomic.Bool
			queryReceived := make(chan func(n int), 9)
			first := &wiretest.Node{Handle: func(c *wiretest.Conn, r wire.Request, b []byte) []byte {
				switch {
				case hangs.Load():
					return b
				case r.Op == wire.OpStatus:
					return answerStatus(b, r, nil)
				}
				hangs.Store(behaviour != "answers status")
				frame, mark := wire.BeginFrame(nil)
				frame = wire.EndFrame(answerOK(frame, r, "here"), mark)
				// Give the test a function that sends the next n bytes of the response.
				queryReceived <- func(n int) {
					n = min(n, len(frame))
					c.Write(frame[:n]) // if this write fails, the query gets no result and the test fails
					frame = frame[n:]
				}
				return b
			}}
			addr, err := first.Start()
			if err != nil {
				t.Fatal(err)
			}
			defer first.Stop()
			other := startFakeNode(t, &wiretest.Node{}, nil, func(_ *wiretest.Conn, r wire.Request, b []byte) []byte { return answerOK(b, r, "elsewhere") })
			c := dialFirst(t, Config{Addrs: []string{addr, other}, Timeout: wiretest.Patience})
			// Dial sends a status request in the background. Wait for that request to finish by
			// sending a second one, whose response arrives later.
			if _, err := c.NodeStatus(context.Background()); err != nil {
				t.Fatal(err)
			}
			result := make(chan string, 1)
			go func() {
				v, err := c.Query(context.Background(), "o", "q")
				result <- fmt.Sprint(v, err)
			}()
			sendBytes := <-queryReceived

			c.mu.Lock()
			k, now := c.cur, c.now()
			timeOutAttemptAt := func(at int64) {
				for _, r := range k.slots {
					if r != nil && r.op == wire.OpQuery {
						r.tryEnd = at
					}
				}
				c.expireOn(k, at)
			}
			// Make the query's current attempt time out now. The client then sends a status request
			// to find out whether the node is still alive.
			timeOutAttemptAt(now)
			c.mu.Unlock()
			want := "[here] <nil>"
			switch behaviour {
			case "silent":
				want = "[elsewhere] <nil>"
			case "answers status":
				// The client sent a status request when the attempt timed out. Wait for its
				// response by sending a second status request, which is answered after it.
				if _, err := c.NodeStatus(context.Background()); err != nil {
					t.Fatal(err)
				}
			case "mid-response":
				for sendBytes(9); k.heard.Load() < now; {
					time.Sleep(time.Millisecond)
				}
			}
			c.mu.Lock()
			timeOutAttemptAt(now + int64(silenceMax))
			if gone := k.err != nil; gone != (behaviour == "silent") {
				t.Errorf("the connection was given up: %v", gone)
			}
			c.mu.Unlock()
			if behaviour != "silent" {
				sendBytes(math.MaxInt)
			}
			if got := <-result; got != want {
				t.Errorf("%s, want %s", got, want)
			}
		})
	}
}
