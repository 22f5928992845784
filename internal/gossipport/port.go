// Package gossipport binds gossip's UDP port on any network, and chooses the address to advertise.
package gossipport

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"github.com/syncsh/syncsh/internal/socket"
)

var (
	// ErrBadConfig is returned for an invalid address.
	ErrBadConfig = errors.New("gossip: bad configuration")
	// ErrInUse is returned when the UDP port is already in use.
	ErrInUse = errors.New("gossip: UDP port is in use")
)

// A Port is a bound UDP socket and its advertised address.
type Port struct {
	network   socket.Network
	conn      socket.PacketConn
	advertise netip.AddrPort
}

// Listen binds a UDP socket to the bind address and resolves the advertised address, which
// defaults to the bind address. It is separate from gossip.Start so that these steps can fail
// early. It returns ErrInUse if the port is already in use.
func Listen(network socket.Network, bind, advertise string) (*Port, error) {
	others, err := Advertised(network, bind, advertise)
	if err != nil {
		return nil, err
	}
	conn, err := network.ListenPacket(bind)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%w: %s", ErrInUse, bind)
	}
	if err != nil {
		return nil, fmt.Errorf("gossip: listen on UDP %s: %w", bind, err)
	}
	return &Port{network, conn, others}, nil
}

// Towards opens an ephemeral port of the system, on the local address that routes to the destination.
func Towards(to *net.UDPAddr) (*Port, error) {
	probe, err := net.DialUDP("udp", nil, to) // sends nothing; only looks up the route
	if err != nil {
		return nil, fmt.Errorf("gossip: no route to %s: %w", to, err)
	}
	from := probe.LocalAddr().(*net.UDPAddr)
	_ = probe.Close()
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: from.IP, Zone: from.Zone})
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	return &Port{socket.System{}, conn, conn.LocalAddr().(*net.UDPAddr).AddrPort()}, nil
}

// Network returns the network that the port is on.
func (p *Port) Network() socket.Network { return p.network }

// Conn returns the socket.
func (p *Port) Conn() socket.PacketConn { return p.conn }

// Addr returns the address to which other members send packets.
func (p *Port) Addr() netip.AddrPort { return p.advertise }

// SetAddr changes the advertised address. It must not be called once gossip has started.
func (p *Port) SetAddr(addr netip.AddrPort) { p.advertise = addr }

// Close releases the port.
func (p *Port) Close() error { return p.conn.Close() }
