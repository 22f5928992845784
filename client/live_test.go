package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A liveNode is a fake node that serves mirrors (local copies of an object's state) and live
// queries (queries whose result the node keeps up to date). Every mirror and live query gets the
// same value, which the test sets.
type liveNode struct {
	wiretest.Node
	addr string

	mu         sync.Mutex
	index      uint64
	value      any
	queryError string // if not empty, every query fails with this message
	watches    map[liveWatch]wire.Watch
	counts     liveCounts
}

type liveWatch struct {
	conn *wiretest.Conn
	id   uint64
}

// liveCounts counts the requests that a liveNode has received: to start a watch, to stop one, to
// sync (bring up to date) all of a connection's watches, and to sync a single watch.
type liveCounts struct{ starts, stops, syncs, singleSyncs int }

func startLiveNode(t *testing.T) *liveNode {
	n := &liveNode{index: 7, value: "red", watches: map[liveWatch]wire.Watch{}}
	n.addr = startFakeNode(t, &n.Node, nil, n.handle)
	return n
}

func (n *liveNode) handle(c *wiretest.Conn, r wire.Request, b []byte) []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	ok := func(values []byte) { c.Send(wire.AppendReply(nil, r.ID, command.AppendOK(nil, n.index, values))) }
	if r.Op != wire.OpWatch {
		n.index++
		ok(nil)
		return b
	}
	spec, _ := wire.DecodeWatch(r.Payload)
	switch {
	case spec.Stop != 0:
		n.counts.stops++
		delete(n.watches, liveWatch{c, spec.Stop})
		ok(nil)
	case spec.Only != 0:
		n.counts.singleSyncs++
		ok(nil)
		n.progress(liveWatch{c, spec.Only})
	case spec.Sync != 0:
		n.counts.syncs++
		ok(nil)
		for w := range n.watches {
			n.progress(w)
		}
	case spec.Object == "missing":
		return answerCode(b, r, CodeNotFound, "no such object")
	default:
		n.counts.starts++
		w := liveWatch{c, r.ID}
		n.watches[w] = spec
		if spec.Method == "" {
			page, _ := EncodeArgs(n.value)
			ok(page)
		} else {
			ok(nil)
			n.result(w)
		}
		n.progress(w)
	}
	return b
}

func (n *liveNode) progress(w liveWatch) {
	w.conn.Send(wire.AppendProgress(nil, wire.Progress{Request: w.id, Index: n.index}))
}

func (n *liveNode) result(w liveWatch) {
	values, _ := EncodeArgs(n.value, "second")
	result := command.AppendOK(nil, n.index, values)
	if n.queryError != "" {
		result = command.AppendError(nil, n.index, CodeScript, n.queryError, "", nil)
	}
	w.conn.Send(wire.AppendResultFrame(nil, w.id, result))
}

// set changes the result of all live queries to the given value. If queryError is not empty, the
// queries fail with that message instead.
func (n *liveNode) set(value any, queryError string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.index, n.value, n.queryError = n.index+1, value, queryError
	for w, spec := range n.watches {
		if spec.Method != "" {
			n.result(w)
		}
	}
}

// endWatches terminates all watches of an object, and sends their clients the given reason, such as
// wire.EndNoLeader.
func (n *liveNode) endWatches(object string, reason uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for w, spec := range n.watches {
		if spec.Object == object {
			delete(n.watches, w)
			w.conn.Send(wire.AppendWatchEnd(nil, wire.WatchEnd{Request: w.id, Reason: reason}))
		}
	}
}

// await waits until the node has received exactly the given number of each kind of request.
func (n *liveNode) await(t *testing.T, want liveCounts) {
	t.Helper()
	for end := time.Now().Add(wiretest.Patience); ; time.Sleep(time.Millisecond) {
		n.mu.Lock()
		got := n.counts
		n.mu.Unlock()
		if got == want {
			return
		} else if time.Now().After(end) {
			t.Fatalf("the node has received %+v, want %+v", got, want)
		}
	}
}

func openLive(t *testing.T, c *Client, object string) *Live {
	t.Helper()
	l, err := c.Live(t.Context(), LiveOptions{Object: object, Method: "get", MaxStaleness: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

func wantValue(t *testing.T, m *Mirror, want any) {
	t.Helper()
	if got, err := m.Get(t.Context()); got != want || err != nil {
		t.Fatalf("read %v, %v; want %v", got, err, want)
	}
}

func mustWrite(t *testing.T, c *Client) {
	t.Helper()
	if _, err := c.Call(t.Context(), "o", "set"); err != nil {
		t.Fatal(err)
	}
}

// An encoded result has the same values, and stays intact when the next arrives.
func TestWatchEncodedResults(t *testing.T) {
	n := startLiveNode(t)
	c := dial(t, Config{Addrs: []string{n.addr}, Timeout: wiretest.Patience})
	var events []WatchEvent
	for e, err := range c.Watch(t.Context(), WatchOptions{Object: "o", Method: "get", Encoded: true}) {
		if err != nil {
			t.Fatal(err)
		}
		events = append(events, e)
		if len(events) == 2 {
			break
		}
		n.set("tan", "")
	}
	for i, colour := range []string{"red", "tan"} {
		got, err := DecodeValues(events[i].Encoded)
		if err != nil || !reflect.DeepEqual(got, []any{colour, "second"}) || events[i].Values != nil {
			t.Errorf("got %+v, which decodes to %v, %v; want only the encoding of %s", events[i], got, err, colour)
		}
	}
}

// A live query must report an error while its query method fails, and recover afterwards. If the
// live query is restarted and the node sends the same result again, the client must not signal a
// change. If the object is dropped, the live query must fail with not_found.
func TestLiveResults(t *testing.T) {
	n := startLiveNode(t)
	c := dial(t, Config{Addrs: []string{n.addr}, Timeout: wiretest.Patience})
	l := openLive(t, c, "o")
	if got, err := l.Values(t.Context()); !reflect.DeepEqual(got, []any{"red", "second"}) || err != nil {
		t.Errorf("values: %v, %v", got, err)
	}
	changed := l.Changed()
	n.set(nil, "no colour")
	<-changed
	_, err := l.Get(t.Context())
	wantCode(t, err, CodeScript, "no colour")

	changed = l.Changed()
	n.set("blue", "")
	<-changed
	changed = l.Changed()
	n.endWatches("o", wire.EndReplaced)
	n.await(t, liveCounts{starts: 2})
	mustWrite(t, c)
	wantValue(t, l.Mirror, "blue")
	select {
	case <-changed:
		t.Error("an equal result counts as a change")
	default:
	}

	n.endWatches("o", wire.EndDropped)
	<-changed
	_, err = l.Get(t.Context())
	wantCode(t, err, CodeNotFound, "dropped")
}

// A live query receives a result with a lower log index than its previous result. The client must
// ignore the outdated result, and restart the live query to get a current one.
func TestLiveNeverGoesBack(t *testing.T) {
	n := startLiveNode(t)
	l := openLive(t, dial(t, Config{Addrs: []string{n.addr}, Timeout: wiretest.Patience}), "o")
	n.mu.Lock()
	for w := range n.watches {
		w.conn.Send(wire.AppendResultFrame(nil, w.id, command.AppendOK(nil, 3, nil)))
	}
	changed := l.Changed()
	n.value = "blue"
	n.mu.Unlock()
	<-changed
	wantValue(t, l.Mirror, "blue")
}

// Opening, closing or restarting one watch does not disturb the other watches, and all of them use
// one connection.
func TestWatchesShareAConnection(t *testing.T) {
	n := startLiveNode(t)
	c := dial(t, Config{Addrs: []string{n.addr}, Timeout: wiretest.Patience})
	m, err := c.Mirror(t.Context(), MirrorOptions{Object: "large", MaxStaleness: -1})
	if err != nil {
		t.Fatal(err)
	}
	var all []*Live
	for i := range 10 {
		all = append(all, openLive(t, c, fmt.Sprint("o", i)))
	}
	_, err = c.Live(t.Context(), LiveOptions{Object: "missing", Method: "get"})
	wantCode(t, err, CodeNotFound, "no such object")
	all[0].Close()
	n.endWatches("o1", wire.EndLagged)
	n.await(t, liveCounts{starts: 12, stops: 1})
	if got := n.Accepted(); got != 2 {
		t.Errorf("%d connections, want one for calls and one for watches", got)
	}
	wantValue(t, m, "red")

	n.Drop()
	n.await(t, liveCounts{starts: 22, stops: 1})
	mustWrite(t, c)
	if got := n.Accepted(); got != 4 {
		t.Errorf("%d connections after both were lost, want 4", got)
	}
}

// If a node ends one of a client's watches, the client must move only that watch to the next node.
// The client's other watches must stay on the first node.
func TestWatchMovesAlone(t *testing.T) {
	first, second := startLiveNode(t), startLiveNode(t)
	// If a dial is slow, the client also dials the other node, and uses the connection that is ready
	// first. To rule out that race, only one node at a time can be dialed. Connections that are
	// already open keep working.
	var dialable atomic.Pointer[liveNode]
	dialable.Store(first)
	dialOne := func(ctx context.Context, addr string) (net.Conn, error) {
		if addr != dialable.Load().addr {
			return nil, errors.New("connection refused by the test")
		}
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	c := dial(t, Config{Addrs: []string{first.addr, second.addr}, Timeout: wiretest.Patience, Dial: dialOne})
	stays, moves := openLive(t, c, "stays"), openLive(t, c, "moves")
	dialable.Store(second)
	first.endWatches("moves", wire.EndNoLeader)
	second.await(t, liveCounts{starts: 1})
	for l, n := range map[*Live]*liveNode{stays: first, moves: second} {
		changed := l.Changed()
		n.set(n.addr, "")
		<-changed
		wantValue(t, l.Mirror, n.addr)
	}
	first.await(t, liveCounts{starts: 2})
}

// During an election, a node refuses each watch, and the shared connection closes with its only
// watch. The retries of many watches must not dial one new connection after another without a pause.
func TestRetriesOfWatchesArePaced(t *testing.T) {
	n := startLiveNode(t)
	c := dial(t, Config{Addrs: []string{n.addr}, Timeout: wiretest.Patience})
	var previous time.Time
	connect := func(ctx context.Context) (*conn, error) {
		if gap := time.Since(previous); gap < reconnectMin {
			t.Errorf("dialed %v after the previous dial, want at least %v", gap, reconnectMin)
		}
		previous = time.Now()
		return c.connect(ctx, []string{n.addr})
	}
	failed := &sharedConn{}
	for range 4 {
		f, err := c.shared.open(t.Context(), "", failed, connect)
		if err != nil {
			t.Fatal(err)
		}
		f.close()
	}
}

// A node that is busy with one user's live queries leaves their requests unanswered. Another user's
// request must still reach it, and the first user's others follow as it responds.
func TestOneUserDoesNotTakeAllWatchRequests(t *testing.T) {
	held := make(chan heldRequest, 8*asksMax)
	addr := startFakeNode(t, new(wiretest.Node), nil, func(c *wiretest.Conn, r wire.Request, b []byte) []byte {
		held <- heldRequest{Request: r, conn: c}
		return b
	})
	c := dial(t, Config{Addrs: []string{addr}, Timeout: time.Hour})
	ctx, cancel := context.WithCancel(t.Context())
	var opening sync.WaitGroup
	defer opening.Wait()
	defer cancel()
	open := func(user string) {
		opening.Go(func() {
			_, err := c.As(user).Live(ctx, LiveOptions{Object: "o", Method: "search"})
			if ctx.Err() == nil {
				t.Errorf("a live query without a result has returned %v", err)
			}
		})
	}
	for range 2 * asksMax {
		open("stranger")
	}
	var first heldRequest
	for range userAsksMax {
		first = receive(t, held)
	}
	open("ann")
	if got := receive(t, held).As; got != "ann" {
		t.Fatalf("the next request is for %q, want ann", got)
	}
	first.respond(t, okResult)
	if got := receive(t, held).As; got != "stranger" {
		t.Errorf("after a response, the next request is for %q, want stranger", got)
	}

	c.shared.mu.Lock()
	k := c.shared.current
	c.shared.mu.Unlock()
	cancel()
	opening.Wait()
	awaitNoAskers(t, k)
}

func awaitNoAskers(t *testing.T, k *sharedConn) {
	for end := time.Now().Add(wiretest.Patience); ; time.Sleep(time.Millisecond) {
		k.s.mu.Lock()
		left := len(k.askers)
		k.s.mu.Unlock()
		if left == 0 {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%d users are remembered after their watches have ended", left)
		}
	}
}

// Before a client reads a live query after a write, it sends a sync request to make sure that the
// result reflects the write. With few live queries, one request syncs all of them. With many,
// reading one query syncs only that query, and reading all of them still takes only a few requests.
func TestSyncsAreShared(t *testing.T) {
	n := startLiveNode(t)
	c := dial(t, Config{Addrs: []string{n.addr}, Timeout: wiretest.Patience})
	var all []*Live
	readAll := func() {
		for _, l := range all {
			wantValue(t, l.Mirror, "red")
		}
	}
	for range 20 {
		all = append(all, openLive(t, c, "o"))
	}
	mustWrite(t, c)
	readAll()
	n.await(t, liveCounts{starts: 20, syncs: 1})

	const many = 3 * reportsPerSync
	for len(all) < many {
		all = append(all, openLive(t, c, "o"))
	}
	mustWrite(t, c)
	wantValue(t, all[0].Mirror, "red")
	n.await(t, liveCounts{starts: many, syncs: 1, singleSyncs: 1})
	readAll()
	n.await(t, liveCounts{starts: many, syncs: 2, singleSyncs: 2})
}

// Clients with the same addresses subscribe at different nodes, unless the user has chosen one.
func TestSubscriptionsAreSpread(t *testing.T) {
	effort.Long(t)
	nodes := map[string]*liveNode{}
	for _, name := range []string{"a.test:1", "b.test:1", "localhost:1"} {
		nodes[name] = startLiveNode(t)
		nodes[name].set(name, "")
	}
	subscribedAt := func(use string, addrs ...string) (at, current string) {
		c := dial(t, Config{Addrs: addrs, Timeout: wiretest.Patience, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", nodes[addr].addr)
		}})
		defer c.Close()
		if use != "" {
			if err := c.Use(t.Context(), use); err != nil {
				t.Fatal(err)
			}
		}
		l := openLive(t, c, "o")
		defer l.Close()
		value, _ := l.Get(t.Context())
		_, current = c.connected()
		return fmt.Sprint(value), current
	}
	// A busy host may make any dial lose against the next address, so these are only counts.
	const clients = 100
	for _, c := range []struct {
		use, first string
		spreads    bool
	}{{"", "a.test:1", true}, {"a.test:1", "a.test:1", false}, {"", "localhost:1", false}} {
		elsewhere := 0
		for range clients {
			if at, current := subscribedAt(c.use, c.first, "b.test:1"); at != current {
				elsewhere++
			}
		}
		if (elsewhere > clients/4) != c.spreads {
			t.Errorf("%+v: %d of %d clients subscribed at another node than their own", c, elsewhere, clients)
		}
	}
}
