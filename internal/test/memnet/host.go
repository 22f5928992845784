package memnet

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/socket"
)

const (
	// Port is the port in a host's Addr.
	Port = 7000
	// ephemeralMin is the first port that a host chooses by itself.
	ephemeralMin = 32768
)

// A Host is a machine on a Net. It starts with one IP address, and implements socket.Network.
type Host struct {
	net    *Net
	ip     netip.Addr   // the one that it started with
	addrs  []netip.Addr // those that it has now
	chosen uint16       // the number of ephemeral ports so far
	frozen bool
	thawed sync.Cond
}

// NewHost adds a host. Its address is a loopback address, so that a node there needs no key.
func (n *Net) NewHost() *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	ip := netip.AddrFrom4([4]byte{127, 1, 0, 1})
	for n.hosts[ip] != nil {
		ip = ip.Next()
	}
	return n.host(ip)
}

// Host returns the host of an ip:port. Any other address, such as "", means the local host.
func (n *Net) Host(addr string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	endpoint, err := netip.ParseAddrPort(addr)
	if err != nil {
		return n.host(netip.AddrFrom4([4]byte{127, 0, 0, 1}))
	}
	return n.host(endpoint.Addr())
}

func (n *Net) host(ip netip.Addr) *Host {
	h := n.hosts[ip]
	if h == nil {
		h = &Host{net: n, ip: ip, addrs: []netip.Addr{ip}}
		h.thawed.L = &n.mu
		n.hosts[ip] = h
	}
	return h
}

// Addr returns an ip:port for a node on this host.
func (h *Host) Addr() string { return netip.AddrPortFrom(h.ip, Port).String() }

// Touches reports whether a packet comes from this host or goes to it.
func (h *Host) Touches(p Packet) bool { return p.From == h || p.To == h }

// Freeze acts like SIGSTOP. The host still accepts connections and buffers their data, but its
// programs receive and send nothing, and block when they read its monotonic clock.
func (h *Host) Freeze() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.frozen = true
}

// Thaw ends a Freeze. The host's programs then read what has arrived, even if its sender has left.
func (h *Host) Thaw() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.thaw()
}

func (h *Host) thaw() {
	h.frozen = false
	h.thawed.Broadcast()
	for s := range h.net.streams {
		if h.Touches(s.packet) {
			s.transmit()
		}
	}
}

func (n *Net) thawAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.hosts {
		h.thaw()
	}
}

func (h *Host) awaitThaw() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	for h.frozen {
		h.thawed.Wait()
	}
}

// Monotonic is the host's monotonic clock, in virtual time.
func (h *Host) Monotonic() time.Duration {
	h.awaitThaw()
	return time.Since(h.net.boot)
}

// Lookup resolves IP addresses at once, and the names given to Net.Name.
func (h *Host) Lookup(ctx context.Context, addr string) ([]netip.AddrPort, error) {
	if endpoint, err := netip.ParseAddrPort(addr); err == nil {
		return []netip.AddrPort{endpoint}, nil
	}
	name, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	ips, delay := h.net.resolve(name)
	if err := sleep(ctx, delay); err != nil {
		return nil, err
	}
	if len(ips) == 0 {
		return nil, &net.DNSError{Name: name, Err: "no such host", IsNotFound: true}
	}
	var endpoints []netip.AddrPort
	for _, ip := range ips {
		endpoint, err := netip.ParseAddrPort(net.JoinHostPort(ip.String(), port))
		if err != nil {
			return nil, err
		}
		endpoints = append(endpoints, endpoint)
	}
	return endpoints, nil
}

func (n *Net) resolve(name string) (ips []netip.Addr, delay time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.lookupDelay != nil {
		delay = n.lookupDelay(name)
	}
	for _, h := range n.names[name] {
		for _, ip := range h.addrs {
			if n.hosts[ip] == h {
				ips = append(ips, ip)
			}
		}
	}
	return ips, delay
}

// Connect is a client.Config.Dial for a client on this host.
func (h *Host) Connect(ctx context.Context, addr string) (net.Conn, error) {
	return socket.Connect(ctx, h, addr)
}

// endpoint returns an address with a port, which the host chooses if that is 0. The caller holds
// the network's mutex.
func (h *Host) endpoint(ip netip.Addr, port uint16) netip.AddrPort {
	if port == 0 {
		port = ephemeralMin + h.chosen%ephemeralMin
		h.chosen++
	}
	return netip.AddrPortFrom(ip, port)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
