package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

const (
	// peerBytesMax bounds what waits for a peer that does not read; beyond it
	// messages are dropped, which raft repairs.
	peerBytesMax = 64 << 20
	dialTimeout  = 2 * time.Second
	redialMin    = 20 * time.Millisecond
	redialMax    = time.Second
	// silenceMax is how long a peer may not say that it lives until it is dialled anew. When a
	// network drops packets, TCP alone may try the next one minutes after that has ended.
	silenceMax = 5 * aliveEvery
)

// peer is the connection to another member, one way: we send, its answers come
// on a connection that it dials.
type peer struct {
	node   *Node
	id     raft.ID
	out    outbox
	up     bool // connected; guarded by out.mu. While down nothing is kept
	cancel context.CancelFunc
	chunk  chan struct{} // closed when the last part of a snapshot was sent; nil: there was none; the loop's

	refused wire.Refusal // what the peer said last when it refused us; run's
}

func (n *Node) newPeer(id raft.ID) *peer {
	ctx, cancel := context.WithCancel(n.ctx)
	p := &peer{node: n, id: id, out: newOutbox(), cancel: cancel}
	n.group.Go(func() { p.run(ctx) })
	return p
}

// send adds a message; flush lets it leave. It tells whether there was a
// connection with room.
func (p *peer) send(m wire.PeerMessage) bool {
	p.out.mu.Lock()
	defer p.out.mu.Unlock()
	ok := p.up && len(p.out.buf) < peerBytesMax
	if ok {
		var mark int
		p.out.buf, mark = wire.BeginFrame(p.out.buf)
		p.out.buf = wire.EndFrame(wire.AppendPeer(p.out.buf, m), mark)
	}
	return ok
}

func (p *peer) flush() { p.out.wake.set() }

// renew has the connection replaced by one that proves the keys of now. What is sent
// meanwhile waits for the new one.
func (p *peer) renew() {
	p.out.mu.Lock()
	defer p.out.mu.Unlock()
	if p.up && p.out.last == 0 {
		b, mark := wire.BeginFrame(p.out.buf)
		p.out.buf = wire.EndFrame(wire.AppendPeer(b, wire.PeerMessage{Again: true}), mark)
		p.out.last = len(p.out.buf)
		p.out.wake.set()
	}
}

// Reply sends the answer to a request that this peer forwarded.
func (p *peer) Reply(id uint64, result []byte) {
	p.send(wire.PeerMessage{ForwardReply: &wire.ForwardReply{ID: id, Result: result}})
	p.flush()
}

// run keeps a connection to the peer until ctx ends.
func (p *peer) run(ctx context.Context) {
	wait := redialMin
	for ctx.Err() == nil {
		started := time.Now()
		err := p.connect(ctx)
		if errors.Is(err, errRenewed) {
			continue
		}
		p.setUp(false)
		p.node.log.Debug("peer connection", "peer", p.node.nameOf(p.id), "err", err)
		if time.Since(started) > redialMax {
			wait = redialMin
		}
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		}
		wait = min(2*wait, redialMax)
	}
}

func (p *peer) setUp(up bool) {
	p.out.mu.Lock()
	defer p.out.mu.Unlock()
	if up && p.up { // renewed
		p.out.wake.set()
		return
	}
	p.up, p.out.buf, p.out.writing, p.out.last = up, p.out.buf[:0], 0, 0 // what was on its way is gone
}

// connect dials, greets, and sends until the connection breaks.
func (p *peer) connect(ctx context.Context) error {
	n := p.node
	addr := n.book.addr(p.id)
	if addr == "" {
		return fmt.Errorf("no address known")
	}
	if n.cut(p.id) {
		return fmt.Errorf("link cut")
	}
	keys := n.keys()
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	conn, err := n.dialNode(dialing, addr)
	cancel()
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	conn.SetDeadline(time.Now().Add(helloTimeout)) //nolint:errcheck // the write below reports it
	hello, mark := wire.BeginFrame(wire.AppendPreamble(nil, wire.RolePeer))
	hello = wire.EndFrame(wire.AppendPeerHello(hello, wire.PeerHello{
		Versions: wire.Spoken(), Cluster: n.Cluster(), From: n.id, To: p.id, Name: n.cfg.Name, Addr: n.advertise, Run: n.run,
	}), mark)
	if _, err := conn.Write(hello); err != nil {
		return err
	}
	r := wire.NewReader(conn, wire.HelloFrameBytesMax)
	frame, err := r.Next()
	if err != nil {
		return err
	}
	if why, err := wire.DecodeRefuse(frame); err == nil {
		p.refusedBy(addr, why)
		return fmt.Errorf("refused: %s", why.Text)
	}
	if _, err := wire.DecodePeerWelcome(frame); err != nil {
		return err
	}
	conn.SetDeadline(time.Time{}) //nolint:errcheck // as above
	p.setUp(true)
	n.inbox.do(func() { delete(n.refusers, p.id) })
	if !slices.Equal(keys, n.keys()) { // they have changed since the proof
		p.renew()
	}
	gone := make(chan struct{})
	n.group.Go(func() { // the peer sends nothing more, but that it lives, and why it will end the connection
		defer close(gone)
		defer conn.Close() // a write may wait
		for {
			frame, err := r.Next()
			if err != nil {
				return
			}
			conn.SetReadDeadline(time.Now().Add(silenceMax)) //nolint:errcheck // reading reports it
			if why, err := wire.DecodeRefuse(frame); err == nil {
				n.inbox.do(func() { n.refused(p.id, why) })
			}
		}
	})
	if err = p.out.write(conn, gone); errors.Is(err, errRenewed) {
		return err
	}
	// What was on its way may not have arrived.
	n.inbox.do(func() { n.lost(p.id) })
	return err
}

// refusedBy hears that a peer does not want this node.
func (p *peer) refusedBy(addr string, why wire.Refusal) {
	if why != p.refused { // once, not at every try
		p.refused = why
		p.node.log.Warn("peer refuses us", "peer", p.node.nameOf(p.id), "addr", addr, "why", why.Text)
	}
	p.node.inbox.do(func() { p.node.refused(p.id, why) })
}

// errRenewed ends a connection that another one takes the place of.
var errRenewed = errors.New("the connection is renewed")

// servePeer takes a peer's messages until the connection ends.
func (n *Node) servePeer(conn *caller) error {
	r := wire.NewReader(conn, wire.HelloFrameBytesMax)
	frame, err := r.Next()
	if err != nil {
		return err
	}
	hello, err := wire.DecodePeerHello(frame)
	if err != nil {
		refuse(conn, wire.Refusal{Text: err.Error()})
		return err
	}
	version, why := n.checkHello(hello)
	if why.Text != "" {
		refuse(conn, why)
		return errors.New(why.Text)
	}
	defer n.incoming.enter(hello.From, hello.Run, conn)()
	n.book.heard(hello.From, hello.Name, hello.Addr)
	welcome, mark := wire.BeginFrame(nil)
	welcome = wire.EndFrame(wire.AppendPeerWelcome(welcome, version), mark)
	if _, err := conn.Write(appendAlive(welcome)); err != nil {
		return err
	}
	if err := conn.greeted(); err != nil {
		return err
	}
	ended := make(chan struct{})
	defer close(ended)
	n.group.Go(func() { sayAlive(conn, ended) })
	r.SetMax(wire.FrameBytesMax)
	defer n.countArriving(r, conn, &n.entering)()
	if err = n.readPeer(r, hello.From); errors.Is(err, errRenewed) {
		return err
	}
	n.inbox.do(func() { n.lost(hello.From) })
	return err
}

// sayAlive tells the other side each second that the connection works.
func sayAlive(conn net.Conn, ended <-chan struct{}) {
	tick := time.NewTicker(aliveEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ended:
			return
		}
		if _, err := conn.Write(appendAlive(nil)); err != nil {
			return // the reader sees the error too
		}
	}
}

func appendAlive(b []byte) []byte {
	b, mark := wire.BeginFrame(b)
	return wire.EndFrame(wire.AppendAlive(b), mark)
}

// checkHello refuses nodes that are not peers: nodes of another cluster or version, those
// that look for somebody else at this address, those that were removed, and the second
// run of a member. The text of the refusal is empty if it finds nothing.
func (n *Node) checkHello(h wire.PeerHello) (version int, why wire.Refusal) {
	refuse := func(reason uint64, format string, args ...any) (int, wire.Refusal) {
		return 0, wire.Refusal{Reason: reason, Text: fmt.Sprintf(format, args...)}
	}
	version, err := wire.Pick(h.Versions)
	if err != nil {
		n.alarm("old_protocol", fmt.Sprintf("node %s is refused: %v", h.Name, err))
		return refuse(0, "%v", err)
	}
	switch mine := n.Cluster(); {
	case mine == "":
		return refuse(0, "node %s has no cluster yet", n.cfg.Name)
	case h.Cluster != mine:
		return refuse(0, "node %s belongs to cluster %s, not to %s", n.cfg.Name, mine, h.Cluster)
	case h.To != n.id:
		return refuse(0, "this is node %s with id %v, not %v", n.cfg.Name, n.id, h.To)
	case h.From == n.id || h.From == 0:
		return refuse(0, "node %s can't be its own peer", n.cfg.Name)
	case n.book.wasRemoved(h.From):
		return refuse(wire.RefusedRemoved, removedText, h.Name, h.From)
	}
	if at := n.duplicateOf(h); at != "" {
		if n.incoming.refusedBefore(h.From, h.Run) { // and may not be a late word of a run that has ended
			n.alarm("second_run", fmt.Sprintf("node %s runs at %s, and a copy of it at %s is refused", h.Name, at, h.Addr))
		}
		return refuse(wire.RefusedDuplicate, duplicateText, h.Name, at)
	}
	return version, wire.Refusal{}
}

func (n *Node) readPeer(r *wire.Reader, from raft.ID) error {
	var burst []peerInput
	var own ownInputs
	bytes := 0
	for {
		frame, err := r.Next()
		if err != nil {
			return err
		}
		m, err := wire.DecodePeer(frame)
		if err != nil {
			n.log.Warn("unreadable message of a peer", "peer", n.nameOf(from), "err", err)
			return err
		}
		if m.Again {
			return errRenewed
		}
		m.From = from
		if !n.cut(from) {
			in := peerInput{msg: m}
			if m.Forward != nil && m.Forward.Mode == wire.Timed {
				in.at = time.Now()
			}
			burst = append(burst, in)
			bytes += len(frame) + peerInputBytes
		}
		if r.Buffered() {
			continue
		}
		if err := n.await(n.inbox.addPeers(burst, bytes, &own)); err != nil {
			return err
		}
		clear(burst)
		burst, bytes = burst[:0], 0
	}
}

// cut tells whether traffic with a peer is cut.
func (n *Node) cut(id raft.ID) bool { return n.cfg.Link != nil && !n.cfg.Link(id) }
