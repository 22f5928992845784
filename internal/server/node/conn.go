package node

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// helloTimeout bounds how long a connection may take to say who it is.
	helloTimeout = 5 * time.Second
	// writeTimeout bounds a write to a client or peer that does not read.
	writeTimeout = 30 * time.Second
	// deadlineSlack is how much longer it may take, so that not every write moves a timer.
	deadlineSlack = time.Second
	// writeBytesMax bounds one write, so that a slow link does not look like that.
	writeBytesMax = 1 << 20
	// arrivingTimeout is how long a large request may take to double the bytes that have
	// arrived: a client that stops in the middle would hold its memory for ever.
	arrivingTimeout = time.Minute
	// connBytesMax bounds answers that a client does not fetch; beyond it the
	// connection is closed.
	connBytesMax = 256 << 20
	// largeBytes is the size above which a response is sent at once, not at the end of
	// its batch. While Budget.Responses is used up, a large response is replaced by an error
	// and a client with more than this unread is disconnected. Other clients are still served.
	largeBytes = 64 << 10
	// keepBytesMax is how large an emptied output buffer may be to be kept, and
	// clientKeepBytesMax the same for a client's, of which there may be thousands.
	keepBytesMax       = 1 << 20
	clientKeepBytesMax = 32 << 10
	// directBytesMax is how much leaves at once, from the goroutine that wrote it, without its
	// connection's writer being woken: a wake costs a lone call more than the
	// write, and nothing beside a large one.
	directBytesMax = 16 << 10
)

// outbox collects bytes for one connection; a goroutine of its own writes all
// that waits in one call.
type outbox struct {
	mu      sync.Mutex
	buf     []byte
	writing int // bytes that the writer has taken and not written yet
	closed  bool
	last    int                // not 0: the writer ends behind so many bytes of buf
	wake    signal             // of the writer
	direct  func(b []byte) int // see directWrite; nil without a connection
	// sent, if set, is told how many bytes have left.
	sent func(n int)
	keep int // capacity up to which an emptied buffer is reused
}

func newOutbox() outbox { return outbox{wake: newSignal(), keep: keepBytesMax} }

// waiting is how many bytes are not written yet. The caller holds mu.
func (o *outbox) waiting() int { return len(o.buf) + o.writing }

// flush lets what waits leave: directly, if that is wanted, it is little, the writer
// is idle and the kernel has room; else by the writer.
func (o *outbox) flush(directly bool) {
	o.mu.Lock()
	n := 0
	if directly && o.direct != nil && o.writing == 0 && o.last == 0 && len(o.buf) <= directBytesMax {
		if n = o.direct(o.buf); n > 0 {
			o.buf = o.buf[:copy(o.buf, o.buf[n:])]
		}
	}
	rest := len(o.buf) > 0
	o.mu.Unlock()
	if n > 0 && o.sent != nil {
		o.sent(n)
	}
	if rest {
		o.wake.set()
	}
}

// take empties the box, up to where the connection ends: its bytes are the writer's
// until written is called.
func (o *outbox) take(spare []byte) (out []byte, ends bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	out, ends = o.buf, o.last > 0
	o.buf = spare[:0]
	if ends {
		o.buf = append(o.buf, out[o.last:]...)
		out, o.last = out[:o.last], 0
	}
	o.writing = len(out)
	return out, ends
}

// written ends what take began.
func (o *outbox) written() {
	o.mu.Lock()
	o.writing = 0
	o.mu.Unlock()
}

// use has flush write on a connection; nil ends that.
func (o *outbox) use(direct func([]byte) int) {
	o.mu.Lock()
	o.direct = direct
	o.mu.Unlock()
}

// write sends what was collected until done is closed or the connection breaks.
func (o *outbox) write(conn net.Conn, done <-chan struct{}) error {
	if p, ok := conn.(pipeEnd); ok {
		o.use(p.WriteNow)
	} else {
		o.use(directWrite(conn))
	}
	defer o.use(nil)
	var spare []byte
	var renewed time.Time // the deadline
	for {
		select {
		case <-o.wake:
		case <-done:
			return nil
		}
		out, ends := o.take(spare)
		if len(out) > 0 {
			for piece := range slices.Chunk(out, writeBytesMax) {
				if time.Since(renewed) > deadlineSlack {
					renewed = time.Now()
					if err := conn.SetWriteDeadline(renewed.Add(writeTimeout + deadlineSlack)); err != nil {
						return err
					}
				}
				if _, err := conn.Write(piece); err != nil {
					return err
				}
			}
			o.written()
			if o.sent != nil {
				o.sent(len(out))
			}
		}
		if ends {
			return errRenewed
		}
		if spare = out; cap(spare) > o.keep {
			spare = nil
		}
	}
}

// clientConn is a client's connection. It is the Replier of its requests.
type clientConn struct {
	node  *Node
	conn  net.Conn
	user  access.User // see caller
	login string      // of the user, for what is sent on
	out   outbox
	dirty bool // stands in node.dirty; guarded by out.mu
	own   ownInputs

	ctx     context.Context // ends with the connection
	drained signal          // bytes have left out

	// Guarded by out.mu too:
	open    openCalls
	watches map[*Watch]bool
}

// Reply adds an answer; Node.flushReplies lets it leave. Answers that are not
// fetched are bounded, here and over all clients.
func (c *clientConn) Reply(id uint64, result []byte) {
	large := len(result) > largeBytes
	if large && !c.node.unfetched.Admits(len(result)) {
		result, large = tooMuchWaits, false
	}
	c.out.mu.Lock()
	if c.out.closed {
		c.out.mu.Unlock()
		return
	}
	if n := c.out.waiting(); n > 0 && n+len(result) > connBytesMax ||
		n > largeBytes && c.node.unfetched.Load() > c.node.unfetched.Limit() {
		c.node.unfetched.Shed()
		c.leave()
		c.out.mu.Unlock()
		c.conn.Close() // its reader ends and cleans up
		return
	}
	before := len(c.out.buf)
	var mark int
	c.out.buf, mark = wire.BeginFrame(c.out.buf)
	c.out.buf = wire.EndFrame(wire.AppendReply(c.out.buf, id, result), mark)
	c.node.unfetched.Add(int64(len(c.out.buf) - before))
	first := !c.dirty
	c.dirty = true
	call, counts := c.open.take(id)
	c.out.mu.Unlock()
	if counts {
		c.node.calls.end(&call, result, c.node.calls.now())
	}
	if first {
		c.node.dirty.push(c)
	}
	if large {
		c.out.wake.set()
	}
}

// congested reports whether the client has to read its responses before it gets a query run.
// That leaves half of the budget to the results of calls, which can't be computed again.
func (c *clientConn) congested() bool {
	all := &c.node.unfetched
	if all.Load() < all.Limit()/2 {
		return false
	}
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	if c.out.waiting() <= largeBytes {
		return false
	}
	all.Shed()
	return true
}

// tooMuchWaits takes the place of an answer that there is no room for.
var tooMuchWaits = command.AppendError(nil, 0, command.CodeTimeout,
	"the response was dropped: too many responses are waiting for clients to read them; outcome unknown", "", nil)

// leave makes later answers vanish. The caller holds out.mu.
func (c *clientConn) leave() {
	c.node.unfetched.Add(-int64(len(c.out.buf)))
	c.out.closed, c.out.buf = true, nil
}

// write sends answers until done is closed or the connection breaks.
func (c *clientConn) write(done <-chan struct{}) {
	c.out.write(c.conn, done) //nolint:errcheck // the reader sees the broken connection too
	c.conn.Close()
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.leave()
	c.node.unfetched.Add(-int64(c.out.writing)) // what the broken connection did not take
	c.out.writing = 0
}

// Gone tells whether the client has left.
func (c *clientConn) Gone() bool {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	return c.out.closed
}

// flushReplies wakes the writers of all connections that were answered since the
// last call: once per batch, not once per answer. It writes to pipes itself, which takes
// no system call.
func (n *Node) flushReplies() {
	for _, c := range n.dirty.take(nil) {
		c.out.mu.Lock()
		c.dirty = false
		c.out.mu.Unlock()
		if _, local := c.conn.(pipeEnd); local {
			c.out.flush(true)
		} else {
			c.out.wake.set()
		}
	}
}

// serveClient speaks with a client until the connection ends.
func (n *Node) serveClient(conn *caller) error {
	leave, err := n.admitClient(conn)
	if err != nil {
		refuse(conn, wire.Refusal{Text: err.Error()})
		return err
	}
	defer leave()
	r := wire.NewReader(conn, wire.HelloFrameBytesMax)
	frame, err := r.Next()
	if err != nil {
		return err
	}
	theirs, _, err := wire.DecodeHello(frame)
	version := 0
	if err == nil {
		version, err = wire.Pick(theirs)
	}
	if err != nil {
		refuse(conn, wire.Refusal{Text: err.Error()})
		return err
	}
	if err := conn.greeted(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(n.ctx)
	defer cancel()
	c := &clientConn{node: n, conn: conn.Conn, user: conn.user, out: newOutbox(), ctx: ctx, drained: newSignal()}
	if c.user.Name != "" {
		c.login = c.user.Login()
	}
	c.out.keep = clientKeepBytesMax
	c.out.sent = func(n int) {
		c.node.unfetched.Add(-int64(n))
		c.drained.set()
	}
	head, mark := wire.BeginFrame(nil)
	c.out.buf = wire.EndFrame(wire.AppendWelcome(head, wire.Welcome{
		Version: version, Cluster: n.Cluster(), NodeName: n.cfg.Name, NodeID: n.id, Build: n.cfg.Build, Run: n.run,
	}), mark)
	c.out.wake.set()
	n.unfetched.Add(int64(len(c.out.buf)))
	done := make(chan struct{})
	n.group.Go(func() { c.write(done) })
	defer close(done)
	defer n.readers.cursors.closeAll(c)
	defer func() {
		c.out.mu.Lock()
		c.leave()
		c.out.mu.Unlock()
	}()
	r.SetMax(wire.FrameBytesMax)
	defer countArriving(r, conn, &n.arriving)()
	return c.readRequests(r)
}

// readRequests gives requests to the loop, a burst at a time.
func (c *clientConn) readRequests(r *wire.Reader) error {
	var burst []request
	var arrived []openCall
	for {
		frame, err := r.Next()
		if refusal, ok := err.(*command.Error); ok {
			if err = c.skipRequest(r, refusal); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		req, err := wire.DecodeRequest(frame)
		if err != nil {
			refuse(c.conn, wire.Refusal{Text: fmt.Sprintf("unreadable request: %v", err)})
			return err
		}
		if from, allowed := c.admit(&req); allowed {
			burst = append(burst, request{c.node.measured(from, &req), req})
		}
		if r.Buffered() {
			continue
		}
		arrived = c.node.calls.arrive(arrived[:0], burst, c.node.calls.now())
		if len(arrived) > 0 {
			c.out.mu.Lock() // which an answer may want: nothing is read under it
			c.node.calls.begin(&c.open, arrived)
			c.out.mu.Unlock()
		}
		taken, wait := c.node.inbox.addRequests(burst, &c.own)
		for _, q := range burst[taken:] {
			c.Reply(q.req.ID, command.AppendError(nil, 0, command.CodeOverloaded, "the node has too many requests waiting", "", nil))
		}
		if taken < len(burst) {
			c.node.flushReplies()
		}
		clear(burst)
		clear(arrived)
		burst = burst[:0]
		if err := c.node.await(wait); err != nil {
			return err
		}
	}
}
