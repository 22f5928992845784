package client

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// delayedDialer returns a dialer that simulates distant nodes. Before it dials an address, it waits
// for the duration that the function delay returns for that address.
func delayedDialer(delay func(addr string) time.Duration) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		select {
		case <-time.After(delay(addr)):
		case <-ctx.Done():
		}
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
}

func TestNearNodeIsPreferred(t *testing.T) {
	var addrs []string
	// Start many nodes, of which only the last is near. A client that dialed them one at a time
	// would connect to a distant node before it had tried the near one.
	for range 12 {
		addrs = append(addrs, startFakeNode(t, &wiretest.Node{}, nil, echo))
	}
	near := addrs[len(addrs)-1]
	// Make several attempts, because a busy host may delay the near node more than the test delays
	// the distant ones.
	for range 10 {
		c := dial(t, Config{Addrs: addrs, Dial: delayedDialer(func(addr string) time.Duration {
			if addr == near {
				return 0
			}
			return 8 * headStart
		})})
		if _, addr := c.connected(); addr == near {
			return
		}
	}
	t.Error("the near node is never used")
}

func TestReturnToNearNode(t *testing.T) {
	leaderless := startFakeNode(t, &wiretest.Node{}, &NodeStatus{}, echo)
	near := startFakeNode(t, &wiretest.Node{}, &NodeStatus{Leader: "n1"}, echo)
	far := startFakeNode(t, &wiretest.Node{}, &NodeStatus{Leader: "n1"}, echo)
	var up atomic.Value
	var dials atomic.Int64
	up.Store("")
	c := dial(t, Config{Addrs: []string{leaderless, near, far}, Dial: delayedDialer(func(addr string) time.Duration {
		switch addr {
		case far:
			return 6 * headStart
		case up.Load():
			dials.Add(1)
			return 0
		}
		return time.Hour
	})})
	searchUntil := func(done func(addr string) bool) string {
		for deadline := time.Now().Add(wiretest.Patience); time.Now().Before(deadline); time.Sleep(headStart) {
			if _, addr := c.connected(); done(addr) {
				return addr
			}
			c.mu.Lock()
			// A client that is connected to a distant node periodically searches for a nearer one.
			// The field nearerAt is the time of the next search, or 0 if none is scheduled. Move a
			// scheduled search into the past, and wake the client so that the search starts now.
			c.nearerAt = min(c.nearerAt, 1)
			c.kick()
			c.mu.Unlock()
		}
		return "none in time"
	}
	up.Store(leaderless)
	if addr := searchUntil(func(addr string) bool { return addr != far || dials.Load() >= 3 }); addr != far {
		t.Fatalf("left the distant node for %s, while the near one has no leader", addr)
	}
	up.Store(near)
	if addr := searchUntil(func(addr string) bool { return addr != far }); addr != near {
		t.Fatalf("connected to %s", addr)
	}
}

// With Config.OneShot, a client saves a round trip by sending its call without waiting for its
// session to open. Until the node confirms the session, every attempt at the call must be preceded
// by a request to open the session. Version 1 of the state machine does not support this, so there
// the client must wait for the session as usual.
func TestOneShot(t *testing.T) {
	for machineVersion, want := range map[int]string{
		1: "describe open(2) call",
		2: "describe open(40) call open(40) call",
	} {
		var mu sync.Mutex
		var seen []string
		sessionIDs := map[uint64]bool{}
		n := &wiretest.Node{Handle: func(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
			mu.Lock()
			defer mu.Unlock()
			d := codec.NewDecoder(r.Payload)
			h, _ := command.DecodeHead(&d)
			switch {
			case r.Op == wire.OpStatus:
				return answerStatus(b, r, &NodeStatus{Machine: machineVersion, Applied: 40})
			case r.Op == wire.OpQuery:
				seen = append(seen, "describe")
				if r.TimeoutMs != millis(wiretest.Patience) { // a node that is catching up may need all of it
					t.Errorf("the description has a timeout of %d ms, want the client's", r.TimeoutMs)
				}
				return answerCode(b, r, CodeDenied, "no")
			case h.Kind == command.Open:
				seen = append(seen, fmt.Sprintf("open(%d)", h.Serial))
				if h.Session == 0 {
					return answerOK(b, r, 1)
				}
				sessionIDs[h.Session] = true
				return b // sends no response, as if the request were not committed yet
			}
			sessionIDs[h.Session] = true
			if seen = append(seen, "call"); machineVersion == 2 && len(seen) == 3 {
				return answerCode(b, r, CodeTimeout, "the leader changed")
			}
			return answerOK(b, r)
		}}
		addr, err := n.StartAt(wiretest.Addrs(t, 1)[0])
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Stop)
		c := dial(t, Config{Addrs: []string{addr}, OneShot: true, Timeout: wiretest.Patience})
		_, _, err = c.Prefetched(t.Context())
		wantCode(t, err, CodeDenied, "no")
		if _, err := c.Call(t.Context(), "o", "m"); err != nil {
			t.Fatal(err)
		}
		mu.Lock()
		if got := strings.Join(seen, " "); got != want || len(sessionIDs) != 1 {
			t.Errorf("machine %d: %s in %d sessions, want %s in one", machineVersion, got, len(sessionIDs), want)
		}
		mu.Unlock()
	}
}

// The timeout of a single attempt must grow with the round-trip time and the size of the request.
// An overdue request must not be retried while the node is still responding to earlier requests on
// the same connection, because the request may just be queued behind them.
func TestAttemptsAllowForTheNetwork(t *testing.T) {
	c := &Client{core: &core{started: time.Now(), kicked: make(chan struct{}, 1)}}
	call := func(bytes int) *request {
		return &request{sess: &session{}, payload: make([]byte, bytes), timeoutMs: 9000, limit: int64(time.Hour), deadline: int64(time.Hour)}
	}
	if got := c.beginTry(call(0)); got != 3*time.Second {
		t.Errorf("nearby: %v", got)
	}
	c.learned(&NodeStatus{Members: []Member{{RoundTripMs: 10}, {RoundTripMs: 500}}})
	if got := c.beginTry(call(4e6)); got != 6500*time.Millisecond {
		t.Errorf("4 MB at 500 ms: %v", got)
	}

	for _, answered := range []uint64{100, 300} {
		r := call(0)
		r.end = 200
		k := &conn{c: c, slots: []*request{r}, answered: answered}
		k.heard.Store(c.now())
		c.expireOn(k, k.heard.Load())
		if retried := k.slots[0] == abandoned; retried != (answered > 200) {
			t.Errorf("responses up to byte %d, the request ends at 200: retried is %v", answered, retried)
		}
	}
}
