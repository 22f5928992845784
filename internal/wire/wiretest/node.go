// Package wiretest provides a fake node with scripted responses for client tests and
// benchmarks, and allocates addresses for test nodes.
package wiretest

import (
	"bytes"
	"net"
	"sync"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// A Node is a fake node that listens on loopback. Set its fields before calling Start.
type Node struct {
	Welcome wire.Welcome // Version 0 means the current version
	Refuse  string       // if set, every hello is refused with this message
	// Settings is the result of a stale read of the settings, which a client makes for each new
	// session. Handle does not see that request.
	Settings []command.SettingInfo
	// Handle appends the body of the response frame to b. To respond later or not at all,
	// it appends nothing. Each connection calls Handle from its own goroutine.
	Handle func(c *Conn, r wire.Request, b []byte) []byte

	listener net.Listener
	all      sync.WaitGroup
	mu       sync.Mutex
	conns    map[net.Conn]bool
	stopped  bool
	accepted int
}

// Conn is one client's connection.
type Conn struct {
	net.Conn
	mu sync.Mutex
}

// Start listens and returns the address.
func (n *Node) Start() (addr string, err error) { return n.StartAt("127.0.0.1:0") }

// StartAt is like Start but listens on addr.
func (n *Node) StartAt(addr string) (string, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return "", err
	}
	n.StartOn(l)
	return l.Addr().String(), nil
}

// StartOn is like Start, but takes over a listener.
func (n *Node) StartOn(l net.Listener) {
	n.listener = l
	n.conns = map[net.Conn]bool{}
	n.all.Go(n.accept)
}

// Stop closes the listener and all connections and waits for the goroutines.
func (n *Node) Stop() {
	n.listener.Close()
	n.mu.Lock()
	n.stopped = true
	n.mu.Unlock()
	n.Drop()
	n.all.Wait()
}

// Drop closes all connections.
func (n *Node) Drop() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		c.Close()
	}
}

// Accepted returns the number of connections accepted so far.
func (n *Node) Accepted() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.accepted
}

func (n *Node) accept() {
	for {
		c, err := n.listener.Accept()
		if err != nil {
			return
		}
		n.mu.Lock()
		if n.stopped {
			c.Close()
		}
		n.conns[c] = true
		n.accepted++
		n.mu.Unlock()
		n.all.Go(func() {
			n.serve(&Conn{Conn: c})
			c.Close()
			n.mu.Lock()
			delete(n.conns, c)
			n.mu.Unlock()
		})
	}
}

func (n *Node) respond(c *Conn, r wire.Request, b []byte) []byte {
	if r.Op != wire.OpQuery || r.Mode != wire.Stale || !bytes.Equal(r.Payload, command.AppendSettings(nil)) {
		return n.Handle(c, r, b)
	}
	values := command.AppendSettingInfos(codec.AppendArrayLen(nil, 1), n.Settings)
	return wire.AppendReply(b, r.ID, command.AppendOK(nil, 0, values))
}

func (n *Node) serve(c *Conn) {
	if role, err := wire.ReadPreamble(c); err != nil || role != wire.RoleClient {
		return
	}
	frames := wire.NewReader(c, wire.FrameBytesMax)
	hello, err := frames.Next()
	if err != nil {
		return
	}
	if _, _, err = wire.DecodeHello(hello); err != nil {
		return
	}
	if n.Refuse != "" {
		_ = c.Send(wire.AppendRefuse(nil, wire.Refusal{Text: n.Refuse}))
		return
	}
	w := n.Welcome
	if w.Version == 0 {
		w.Version = wire.Spoken().Highest
	}
	if err := c.Send(wire.AppendWelcome(nil, w)); err != nil {
		return
	}
	var out []byte
	for {
		frame, err := frames.Next()
		if err != nil {
			return
		}
		r, err := wire.DecodeRequest(frame)
		if err != nil {
			return
		}
		b, mark := wire.BeginFrame(out)
		if b = n.respond(c, r, b); len(b) > mark+wire.FrameHeadBytes {
			out = wire.EndFrame(b, mark)
		} else {
			out = b[:mark]
		}
		if len(out) > 0 && !frames.Buffered() {
			c.mu.Lock()
			_, err := c.Write(out)
			c.mu.Unlock()
			if err != nil {
				return
			}
			out = out[:0]
		}
	}
}

// Send writes one frame. It is safe for concurrent use.
func (c *Conn) Send(body []byte) error {
	b, mark := wire.BeginFrame(nil)
	b = wire.EndFrame(append(b, body...), mark)
	c.mu.Lock()
	defer c.mu.Unlock()
	_, err := c.Write(b)
	return err
}
