package memnet

import (
	"bytes"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/syncsh/syncsh/internal/socket"
)

// datagramsMax bounds the packets that wait at a UDP port. Further ones are lost.
const datagramsMax = 256

// A packetConn is a UDP port. It is open while it is in Net.ports.
type packetConn struct {
	place
	arrived chan datagram
}

type datagram struct {
	from netip.AddrPort
	data []byte
}

// ListenPacket opens a UDP port.
func (h *Host) ListenPacket(addr string) (socket.PacketConn, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	at, err := h.bind(addr)
	if err != nil {
		return nil, err
	}
	c := &packetConn{at, make(chan datagram, datagramsMax)}
	if n.ports[c.place] != nil {
		return nil, syscall.EADDRINUSE
	}
	n.ports[c.place] = c
	return c, nil
}

func (c *packetConn) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	d, open := <-c.arrived
	if !open {
		return 0, netip.AddrPort{}, net.ErrClosed
	}
	c.host.awaitThaw()
	return copy(b, d.data), d.from, nil
}

func (c *packetConn) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ports[c.place] != c {
		return 0, net.ErrClosed
	}
	from := c.addr
	if from.Addr().IsUnspecified() {
		source, err := c.host.source(to.Addr())
		if err != nil {
			return 0, err
		}
		from = netip.AddrPortFrom(source, from.Port())
	}
	if from.Addr().Is4() != to.Addr().Is4() {
		return 0, syscall.EAFNOSUPPORT
	}
	target := place{c.host.destination(to.Addr()), to}
	delay, arrives := n.route(Packet{From: c.host, To: target.host, Bytes: len(b)})
	if arrives && !c.host.frozen {
		d := datagram{from, bytes.Clone(b)}
		time.AfterFunc(delay, func() { n.deliver(d, target) })
	}
	return len(b), nil
}

func (n *Net) deliver(d datagram, to place) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if c := socketAt(n.ports, to); c != nil && len(c.arrived) < datagramsMax {
		c.arrived <- d
	}
}

func (c *packetConn) SetReadBuffer(int) error { return nil }
func (c *packetConn) LocalAddr() net.Addr     { return net.UDPAddrFromAddrPort(c.addr) }

func (c *packetConn) Close() error {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ports[c.place] != c {
		return net.ErrClosed
	}
	delete(n.ports, c.place)
	close(c.arrived)
	return nil
}
