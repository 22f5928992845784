package socket

import (
	"context"
	"net"
	"net/netip"
)

// A Network is every way in which a node reaches other hosts. Tests replace System with one in memory.
type Network interface {
	// Listen opens a TCP port.
	Listen(addr string) (net.Listener, error)
	// ListenPacket opens a UDP port.
	ListenPacket(addr string) (PacketConn, error)
	// Lookup and Dial are like this package's functions.
	Lookup(ctx context.Context, addr string) ([]netip.AddrPort, error)
	Dial(ctx context.Context, endpoints []netip.AddrPort) (net.Conn, error)
	// HostAddrs returns the addresses of the host's interfaces that are up.
	HostAddrs() ([]HostAddr, error)
	// Source returns the address from which the host would send to an endpoint. It sends nothing.
	Source(to netip.AddrPort) (netip.Addr, error)
}

// A PacketConn is the part of a *net.UDPConn that gossip needs.
type PacketConn interface {
	ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
	SetReadBuffer(bytes int) error
	LocalAddr() net.Addr
	Close() error
}

// Connect resolves host:port and opens a TCP connection to it.
func Connect(ctx context.Context, network Network, addr string) (net.Conn, error) {
	endpoints, err := network.Lookup(ctx, addr)
	if err != nil {
		return nil, err
	}
	return network.Dial(ctx, endpoints)
}

// System is the operating system's Network.
type System struct{}

func (System) Listen(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }

func (System) ListenPacket(addr string) (PacketConn, error) {
	conn, err := net.ListenPacket("udp", addr)
	if err != nil {
		return nil, err
	}
	return conn.(*net.UDPConn), nil
}

func (System) Lookup(ctx context.Context, addr string) ([]netip.AddrPort, error) {
	return Lookup(ctx, addr)
}

func (System) Dial(ctx context.Context, endpoints []netip.AddrPort) (net.Conn, error) {
	return Dial(ctx, endpoints)
}
