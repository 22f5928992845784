package node

import (
	"bytes"
	"context"
	"math"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/server/watch"
	"github.com/syncsh/syncsh/internal/wire"
)

// rawClient is a client that writes protocol frames directly, so that a test can send requests that
// the real client never would.
type rawClient struct {
	t    *testing.T
	conn net.Conn
	r    *wire.Reader
}

func rawDial(t *testing.T, n *Node) *rawClient {
	t.Helper()
	conn, err := n.Dial(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(patience)) // the error is ignored, because later I/O would fail too
	c := &rawClient{t, conn, wire.NewReader(conn, wire.FrameBytesMax)}
	b, mark := wire.BeginFrame(wire.AppendPreamble(nil, wire.RoleClient))
	if _, err := conn.Write(wire.EndFrame(wire.AppendHello(b, "raw"), mark)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.r.Next(); err != nil {
		t.Fatal(err)
	}
	return c
}

func requestFrame(r wire.Request) []byte {
	b, mark := wire.BeginFrame(nil)
	return wire.EndFrame(wire.AppendRequest(b, r), mark)
}

func (c *rawClient) send(r wire.Request) {
	c.t.Helper()
	if _, err := c.conn.Write(requestFrame(r)); err != nil {
		c.t.Fatal(err)
	}
}

func (c *rawClient) readResponse() command.Result {
	c.t.Helper()
	frame, err := c.r.Next()
	if err != nil {
		c.t.Fatal(err)
	}
	_, res, err := wire.DecodeReply(frame)
	if err != nil {
		c.t.Fatal(err)
	}
	return res
}

// onLoop runs f on the goroutine of the node's main loop, and waits for it to return.
func onLoop(n *Node, f func(*loop)) {
	done := make(chan struct{})
	n.inbox.do(func(l *loop) { f(l); close(done) })
	<-done
}

// awaitCondition polls the condition until it returns true. If that takes too long, the test fails
// with a message that includes the description.
func awaitCondition(t *testing.T, description string, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited for %s", description)
		}
	}
}

type resultRecorder struct{ results [][]byte }

func (k *resultRecorder) Reply(_ uint64, result []byte) { k.results = append(k.results, result) }

// A blockingReplier blocks whoever responds to it, until it is closed.
type blockingReplier chan struct{}

func (b blockingReplier) Reply(uint64, []byte) { <-b }

// A burst of status requests must cost little more than a single request. All status requests that
// the main loop handles in one iteration therefore share one response. Likewise, all requests for
// call statistics that arrive while a report is being built share the next report.
func TestStatusIsBuiltOnce(t *testing.T) {
	n, _ := startTallyNode(t, Config{})
	var plainResponses, statsResponses, laterResponses resultRecorder
	blocked := make(blockingReplier) // holds up the goroutine that builds call statistics
	const requests = 100
	onLoop(n, func(l *loop) {
		l.answerStatus(blocked, wire.Request{Op: wire.OpStatus, Payload: wire.AppendStatusAsk(nil, wire.AskCalls)})
		for range requests {
			l.answerStatus(&plainResponses, wire.Request{Op: wire.OpStatus})
			l.answerStatus(&statsResponses, wire.Request{Op: wire.OpStatus, Payload: wire.AppendStatusAsk(nil, wire.AskCalls)})
		}
	})
	close(blocked)
	// Send one more request and wait for its response, which arrives after all the earlier ones.
	// The type answered is a channel that is closed when a response is sent to it.
	lastResponse := make(answered)
	onLoop(n, func(l *loop) {
		l.answerStatus(lastResponse, wire.Request{Op: wire.OpStatus, Payload: wire.AppendStatusAsk(nil, wire.AskCalls)})
	})
	<-lastResponse
	onLoop(n, func(l *loop) { l.answerStatus(&laterResponses, wire.Request{Op: wire.OpStatus}) })
	countDistinct := func(k *resultRecorder) int {
		at := map[*byte]bool{}
		for _, r := range k.results {
			at[&r[0]] = true
		}
		return len(at)
	}
	if len(plainResponses.results) != requests || countDistinct(&plainResponses) != 1 {
		t.Errorf("%d answers, made %d times", len(plainResponses.results), countDistinct(&plainResponses))
	}
	if len(statsResponses.results) != requests || countDistinct(&statsResponses) > 2 {
		t.Errorf("%d reports, made %d times", len(statsResponses.results), countDistinct(&statsResponses))
	}
	if &laterResponses.results[0][0] == &plainResponses.results[0][0] {
		t.Error("a later drain is told what an earlier one was")
	}
	oversizedResponse, payload := &resultRecorder{}, codec.AppendArrayLen(nil, statusAskBytesMax)
	// Pad the request with extra fields until it exceeds the size limit. The size is the only thing
	// wrong with it, because a node ignores unknown fields that a later version may add.
	for range statusAskBytesMax {
		payload = codec.AppendUint(payload, 0)
	}
	onLoop(n, func(l *loop) {
		l.answerStatus(oversizedResponse, wire.Request{Op: wire.OpStatus, Payload: payload})
	})
	if code := command.ResultCode(oversizedResponse.results[0]); code != command.CodeBadArgument {
		t.Errorf("a question of %d bytes: %v", len(payload), code)
	}
}

// The inbox, which queues requests for the main loop, accepts requests only up to its limit in
// bytes. As an exception, a nearly empty inbox accepts one request of any size: a client's first
// call arrives right behind its query for the settings.
func TestInboxBytes(t *testing.T) {
	budget := replica.NewBudget(512<<20, replica.Fsync)
	ofSize := func(bytes int) request { return request{req: wire.Request{Payload: make([]byte, bytes)}} }
	small, quarterLimit := ofSize(10), ofSize(budget.Queue()/4)
	halfLimit, overLimit := ofSize(budget.Queue()/2), ofSize(budget.Queue()+1)
	for i, k := range []struct {
		burst []request
		want  int
	}{
		{[]request{halfLimit, halfLimit, halfLimit}, 2},
		{[]request{quarterLimit, overLimit}, 1},
		{[]request{overLimit, halfLimit}, 1},
		{[]request{small, small, overLimit, overLimit}, 3},
	} {
		b := newInbox(&budget)
		if taken, _ := b.addRequests(k.burst, &ownInputs{}); taken != k.want {
			t.Errorf("burst %d: %d of %d are taken, want %d", i, taken, len(k.burst), k.want)
		}
		b.take(inputs{})
		if taken, _ := b.addRequests(k.burst[:1], &ownInputs{}); taken != 1 {
			t.Errorf("burst %d: nothing is taken after the loop has taken all", i)
		}
	}
}

// A client that floods a node with requests is slowed down to the pace of the main loop. It
// therefore can't fill the inbox, and other clients' requests are still accepted.
func TestFloodDoesNotFillTheInbox(t *testing.T) {
	n, _ := startTallyNode(t, Config{})
	flood, other := rawDial(t, n), rawDial(t, n)
	// Send requests as fast as possible, and never read the responses.
	go func() {
		for r := (wire.Request{Op: wire.OpStatus, Mode: wire.Stale}); ; r.ID++ {
			if _, err := flood.conn.Write(requestFrame(r)); err != nil {
				return
			}
		}
	}()
	// Run the checks on the main loop, so that it can't drain the inbox in the meantime.
	onLoop(n, func(l *loop) {
		awaitCondition(t, "the flood", func() bool {
			n.inbox.mu.Lock()
			defer n.inbox.mu.Unlock()
			return n.inbox.taken != nil || len(n.inbox.in.requests) >= inboxRequestsMax
		})
		var before int
		n.inbox.mu.Lock()
		before = len(n.inbox.in.requests)
		n.inbox.mu.Unlock()
		if before >= inboxRequestsMax {
			t.Errorf("%d requests of one client wait", before)
		}
		other.send(wire.Request{Op: wire.OpStatus, Mode: wire.Stale})
		awaitCondition(t, "the other's request", func() bool {
			n.inbox.mu.Lock()
			defer n.inbox.mu.Unlock()
			return len(n.inbox.in.requests) > before || before >= inboxRequestsMax
		})
	})
	if res := other.readResponse(); res.Code != command.CodeOK {
		t.Errorf("beside a flood: %v %s", res.Code, res.Message)
	}
}

// The total size of the queries that wait for a reader goroutine is limited. A query beyond that
// limit is refused as "overloaded". After the client disconnects, its queries must hold no memory.
func TestQueryBytesAreBounded(t *testing.T) {
	n, _ := startTallyNode(t, Config{Memory: 1 << 30})
	flood := rawDial(t, n)
	const queries = 20
	readBytesMax := int64(n.budget.Queue())
	size := readBytesMax / 8
	args := codec.AppendStringBytes(codec.AppendArrayLen(nil, 1), make([]byte, size))
	var refused atomic.Int64
	go func() {
		for frame, err := flood.r.Next(); err == nil; frame, err = flood.r.Next() {
			if _, res, err := wire.DecodeReply(frame); err == nil && res.Code == command.CodeOverloaded {
				refused.Add(1)
			}
		}
	}()
	n.readers.mu.Lock() // holding this lock keeps the reader goroutines from dequeuing queries
	for i := range uint64(queries) {
		queuedBefore, refusedBefore := n.readers.bytes.Load(), refused.Load()
		flood.send(wire.Request{ID: i, Op: wire.OpQuery, Mode: wire.Stale, TimeoutMs: replica.TimeoutMaxMs,
			Payload: command.AppendQuery(nil, "tally", "none", args)})
		// Wait until each query is queued or refused before sending the next. Otherwise several
		// could arrive in one batch, and a batch may exceed the limit.
		awaitCondition(t, "the query", func() bool { return n.readers.bytes.Load() > queuedBefore || refused.Load() > refusedBefore })
		if b := n.readers.bytes.Load(); b > readBytesMax {
			t.Errorf("%d bytes of queries wait", b)
			break
		}
	}
	n.readers.mu.Unlock()
	awaitCondition(t, "a refusal", func() bool { return refused.Load() > 0 || t.Failed() })
	flood.conn.Close()
	awaitCondition(t, "the readers", func() bool { return n.readers.bytes.Load() == 0 })
}

// A small query that waits for a reader doesn't shut out one that is larger than the queue's limit.
func TestLargeQueryFollowsASmallOne(t *testing.T) {
	r := &readers{node: &Node{}}
	r.node.budget = replica.NewBudget(512<<20, replica.Fsync)
	limit := r.node.budget.Queue()
	for waiting, want := range map[int]bool{0: true, 10: true, limit / 4: false} {
		r.bytes.Store(int64(waiting))
		large := request{&resultRecorder{}, wire.Request{Op: wire.OpQuery, Payload: make([]byte, limit+1)}}
		if got := r.admit(&large); got != want {
			t.Errorf("behind %d bytes, admit returns %v, want %v", waiting, got, want)
		}
	}
}

// A watch must retain little memory. The node rejects a watch whose path has an oversized key, or a
// key that can never match (NaN or a table). An accepted watch copies its path, so that it does not
// keep the request's buffer alive.
func TestWatchPathIsBounded(t *testing.T) {
	n, _ := startTallyNode(t, Config{})
	c := rawDial(t, n)
	watchRequest := func(appendKey func([]byte) []byte) wire.Request {
		keys := appendKey(codec.AppendArrayLen(nil, 1))
		return wire.Request{Op: wire.OpWatch, Payload: wire.AppendWatch(nil, wire.Watch{Object: "tally", Keys: keys})}
	}
	long := func(k int) wire.Request {
		return watchRequest(func(b []byte) []byte { return codec.AppendString(b, strings.Repeat("k", k)) })
	}
	for _, r := range []wire.Request{
		long(watch.PayloadBytesMax),
		watchRequest(func(b []byte) []byte { return codec.AppendNumber(b, math.NaN()) }),
		watchRequest(func(b []byte) []byte { return codec.AppendArrayLen(b, 0) }),
	} {
		c.send(r)
		if res := c.readResponse(); res.Code != command.CodeBadArgument {
			t.Errorf("%d bytes, %x...: %v", len(r.Payload), r.Payload[:12], res.Code)
		}
	}
	if open := n.watches.Len(); open != 0 {
		t.Errorf("%d watches are open", open)
	}
	c.send(long(watch.PayloadBytesMax / 2))
	if res := c.readResponse(); res.Code != command.CodeOK {
		t.Errorf("a path of %d bytes: %v %s", watch.PayloadBytesMax/2, res.Code, res.Message)
	}
	conn := &clientConn{node: n, out: newOutbox(), ctx: t.Context()}
	r := long(100)
	onLoop(n, func(l *loop) { l.subscribe(conn, r) })
	clear(r.Payload)
	onLoop(n, func(l *loop) {
		conn.out.mu.Lock()
		defer conn.out.mu.Unlock()
		for _, w := range conn.watches {
			if want := long(100); !bytes.Equal(wire.AppendWatch(nil, w.Spec()), want.Payload) {
				t.Error("the watch keeps the bytes of the request")
			}
		}
		if len(conn.watches) != 1 {
			t.Errorf("%d watches", len(conn.watches))
		}
	})
}

// A client downloads a backup with one request per chunk. A node handles at most backupAsksMax
// backup requests at once. It refuses the excess as "overloaded", without starting a goroutine for
// each of them.
func TestBackupRequestsAreBounded(t *testing.T) {
	n, _ := startTallyNode(t, Config{})
	var first resultRecorder
	onLoop(n, func(l *loop) {
		l.backup(&first, wire.Request{Op: wire.OpBackup, Mode: wire.Stale, Payload: wire.AppendBackupRead(nil, wire.BackupRead{})})
	})
	awaitCondition(t, "the backup", func() bool { return n.backups.asks.Load() == 0 })
	n.backups.mu.Lock() // holding this lock keeps backup requests from finishing
	if len(n.backups.open) != 1 {
		t.Fatalf("%d are open", len(n.backups.open))
	}
	const asks = 10 * backupAsksMax
	c := &clientConn{node: n, out: newOutbox()}
	before := runtime.NumGoroutine()
	onLoop(n, func(l *loop) {
		for i := range asks {
			read := wire.BackupRead{Length: wire.BackupChunkBytesMax}
			for read.Backup = range n.backups.open {
			}
			l.backup(c, wire.Request{ID: uint64(i), Op: wire.OpBackup, Payload: wire.AppendBackupRead(nil, read)})
		}
	})
	if more := runtime.NumGoroutine() - before; more > backupAsksMax+10 {
		t.Errorf("%d goroutines more", more)
	}
	n.backups.mu.Unlock()
	awaitCondition(t, "the parts", func() bool { return n.backups.asks.Load() == 0 })
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	r := wire.NewReader(bytes.NewReader(c.out.buf), wire.FrameBytesMax)
	codes := map[command.Code]int{}
	for frame, err := r.Next(); err == nil; frame, err = r.Next() {
		_, res, err := wire.DecodeReply(frame)
		if err != nil {
			t.Fatal(err)
		}
		codes[res.Code]++
	}
	if codes[command.CodeOK] != backupAsksMax || codes[command.CodeOverloaded] != asks-backupAsksMax {
		t.Errorf("answers: %v", codes)
	}
}

// The total memory for partly received requests is limited. A request that does not fit is refused,
// but its connection stays open. A partly received request releases its memory when it is complete,
// or when its connection closes.
func TestUnfinishedRequestsAreBounded(t *testing.T) {
	n, _ := startTallyNode(t, Config{Memory: 512 << 20})
	awaitQuota(t, n)
	status := func(size int64) []byte {
		return requestFrame(wire.Request{ID: 7, Op: wire.OpStatus, Mode: wire.Stale, Payload: make([]byte, size)})
	}
	send := func(c *rawClient, b []byte) {
		if _, err := c.conn.Write(b); err != nil {
			t.Fatal(err)
		}
	}
	large := status(n.holders.requests.Limit() * 2 / 3)
	stopped, other := rawDial(t, n), rawDial(t, n)
	send(stopped, large[:len(large)-1])
	awaitCondition(t, "the request", func() bool { return n.holders.requests.Load() == int64(len(large)) })
	for _, c := range []struct {
		frame []byte
		code  command.Code
		text  string
	}{{large, command.CodeOverloaded, "too many large requests"}, {status(n.holders.requests.Limit()), command.CodeBadArgument, "message_bytes"}, {status(0), command.CodeOK, ""}} {
		send(other, c.frame)
		if res := other.readResponse(); res.Code != c.code || !strings.Contains(res.Message, c.text) {
			t.Errorf("a request of %d bytes: %v, %q", len(c.frame), res.Code, res.Message)
		}
	}
	send(stopped, large[len(large)-1:])
	if res := stopped.readResponse(); !strings.Contains(res.Message, "status: request of") {
		t.Errorf("the completed request: %v, %q", res.Code, res.Message)
	}
	awaitCondition(t, "its memory", func() bool { return n.holders.requests.Load() == 0 })
	send(stopped, large[:len(large)-1])
	stopped.conn.Close()
	awaitCondition(t, "the memory", func() bool { return n.holders.requests.Load() == 0 && n.clients.Load() <= 2 })
}
