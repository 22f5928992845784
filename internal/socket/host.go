package socket

import (
	"net"
	"net/netip"
)

// A HostAddr is an IP address of one of the host's interfaces.
type HostAddr struct {
	Interface string
	IP        netip.Addr
}

func (System) HostAddrs() ([]HostAddr, error) {
	ifaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	var addrs []HostAddr
	for _, iface := range ifaces {
		if iface.Flags&net.FlagUp == 0 {
			continue
		}
		ifaddrs, _ := iface.Addrs() // the interface may be gone by now
		for _, a := range ifaddrs {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil {
				addrs = append(addrs, HostAddr{iface.Name, prefix.Addr()})
			}
		}
	}
	return addrs, nil
}

func (System) Source(to netip.AddrPort) (netip.Addr, error) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to)) // sends nothing; only looks up the route
	if err != nil {
		return netip.Addr{}, err
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}
