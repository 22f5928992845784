package memnet

import (
	"fmt"
	"net/netip"
	"slices"
	"syscall"

	"github.com/syncsh/syncsh/internal/socket"
)

// subnetBits is the size of every network that a host is on, for both families.
const subnetBits = 24

// A place identifies a socket. Several hosts may have the same address, such as a wildcard.
type place struct {
	host *Host
	addr netip.AddrPort
}

// AddAddr gives the host a further IP address.
func (h *Host) AddAddr(ip string) {
	h.AddHiddenAddr(ip)
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.net.hosts[netip.MustParseAddr(ip)] = h
}

// AddHiddenAddr gives the host an IP address that no other host can reach, like that of its loopback
// interface or of a VPN.
func (h *Host) AddHiddenAddr(ip string) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.addrs = append(h.addrs, netip.MustParseAddr(ip))
}

// RemoveAddr takes an IP address from the host, and breaks all of the host's connections.
func (h *Host) RemoveAddr(ip string) {
	defer h.net.Reset(h.Touches)
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	removed := netip.MustParseAddr(ip)
	h.addrs = slices.DeleteFunc(h.addrs, func(a netip.Addr) bool { return a == removed })
	if h.net.hosts[removed] == h {
		delete(h.net.hosts, removed)
	}
}

// HostAddrs returns the host's addresses in the order in which it got them, each on its own interface.
func (h *Host) HostAddrs() ([]socket.HostAddr, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	var addrs []socket.HostAddr
	for i, ip := range h.addrs {
		addrs = append(addrs, socket.HostAddr{Interface: fmt.Sprint("eth", i), IP: ip})
	}
	return addrs, nil
}

// Source returns the host's address on the destination's network, or else its first of that family.
func (h *Host) Source(to netip.AddrPort) (netip.Addr, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.source(to.Addr())
}

// source is Source for a caller that holds the network's mutex, as do those of the functions below.
func (h *Host) source(to netip.Addr) (netip.Addr, error) {
	for _, bits := range []int{to.BitLen(), subnetBits, 0} {
		if i := slices.IndexFunc(h.addrs, netip.PrefixFrom(to, bits).Contains); i >= 0 {
			return h.addrs[i], nil
		}
	}
	return netip.Addr{}, syscall.ENETUNREACH
}

// destination returns the host that gets what this one sends to an address.
func (h *Host) destination(to netip.Addr) *Host {
	if slices.Contains(h.addrs, to) {
		return h
	}
	return h.net.host(to)
}

// bind returns the place for a socket that is opened on an ip:port. It takes any address but its own
// and a wildcard for the host's first.
func (h *Host) bind(addr string) (place, error) {
	if len(addr) > 0 && addr[0] == ':' {
		addr = "[::]" + addr
	}
	wanted, err := netip.ParseAddrPort(addr)
	if err != nil {
		return place{}, err
	}
	ip := wanted.Addr()
	switch {
	case ip.IsUnspecified():
		ip = netip.IPv6Unspecified() // Go's wildcards serve both families
	case !slices.Contains(h.addrs, ip):
		ip = h.ip
	}
	return place{h, h.endpoint(ip, wanted.Port())}, nil
}

// socketAt returns the socket that serves a place, or nil.
func socketAt[S any](sockets map[place]*S, p place) *S {
	if s := sockets[p]; s != nil {
		return s
	}
	return sockets[place{p.host, netip.AddrPortFrom(netip.IPv6Unspecified(), p.addr.Port())}]
}
