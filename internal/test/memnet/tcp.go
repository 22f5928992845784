package memnet

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"time"
)

const (
	// backlogMax bounds the connections that wait to be accepted. Further ones are refused.
	backlogMax = 4096
	// A dial repeats a lost packet after synBackoff, and then twice as late each time, up to synTries
	// attempts.
	synBackoff = time.Second
	synTries   = 7
)

// A listener is a TCP port. It is open while it is in Net.listeners.
type listener struct {
	place
	backlog chan *conn
}

// Listen opens a TCP port.
func (h *Host) Listen(addr string) (net.Listener, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	at, err := h.bind(addr)
	if err != nil {
		return nil, err
	}
	l := &listener{at, make(chan *conn, backlogMax)}
	if n.listeners[l.place] != nil {
		return nil, syscall.EADDRINUSE
	}
	n.listeners[l.place] = l
	return l, nil
}

func (l *listener) Accept() (net.Conn, error) {
	c, open := <-l.backlog
	if !open {
		return nil, net.ErrClosed
	}
	l.host.awaitThaw()
	return c, nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

func (l *listener) Close() error {
	n := l.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[l.place] != l {
		return net.ErrClosed
	}
	delete(n.listeners, l.place)
	close(l.backlog)
	for c := range l.backlog {
		c.in.abort()
		c.out.abort()
	}
	return nil
}

// Dial connects to the first of the endpoints that accepts. An attempt takes one round trip.
func (h *Host) Dial(ctx context.Context, endpoints []netip.AddrPort) (net.Conn, error) {
	failure := &net.OpError{Op: "dial", Net: "tcp"}
	for _, to := range endpoints {
		c, err := h.dial(ctx, to)
		if err == nil {
			return c, nil
		}
		failure.Addr = net.TCPAddrFromAddrPort(to)
		failure.Err = err
	}
	return nil, failure
}

func (h *Host) dial(ctx context.Context, to netip.AddrPort) (*conn, error) {
	n := h.net
	h.awaitThaw()
	n.mu.Lock()
	n.dialed++
	syn := Packet{From: h, To: h.destination(to.Addr()), Conn: n.dialed}
	n.mu.Unlock()
	if err := n.handshake(ctx, syn); err != nil {
		return nil, err
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	l := socketAt(n.listeners, place{syn.To, to})
	if l == nil || len(l.backlog) == backlogMax {
		return nil, syscall.ECONNREFUSED
	}
	source, err := h.source(to.Addr())
	if err != nil {
		return nil, err
	}
	from := h.endpoint(source, 0)
	outbound := n.newStream(syn)
	inbound := n.newStream(syn.opposite())
	l.backlog <- &conn{net: n, in: outbound, out: inbound, local: to, remote: from}
	return &conn{net: n, in: inbound, out: outbound, local: from, remote: to}, nil
}

// handshake waits until a packet and its response have both arrived.
func (n *Net) handshake(ctx context.Context, syn Packet) error {
	for try := range synTries {
		n.mu.Lock()
		outbound, arrives := n.route(syn)
		inbound, returns := n.route(syn.opposite())
		n.mu.Unlock()
		if arrives && returns {
			return sleep(ctx, outbound+inbound)
		}
		if err := sleep(ctx, synBackoff<<try); err != nil {
			return err
		}
	}
	return syscall.ETIMEDOUT
}
