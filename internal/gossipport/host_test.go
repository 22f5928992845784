package gossipport

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/socket"
)

// listedHost is a host with the given addresses, and no routes.
type listedHost struct {
	socket.Network
	addrs []socket.HostAddr
}

func (h listedHost) HostAddrs() ([]socket.HostAddr, error) { return h.addrs, nil }

func (h listedHost) Source(netip.AddrPort) (netip.Addr, error) { return netip.Addr{}, ErrBadConfig }

func hostWith(ips ...string) (h listedHost) {
	for i, ip := range ips {
		h.addrs = append(h.addrs, socket.HostAddr{Interface: fmt.Sprint("eth", i), IP: netip.MustParseAddr(ip)})
	}
	return h
}

func TestInSubnet(t *testing.T) {
	var services []string
	for i := range 200 {
		services = append(services, fmt.Sprint("10.96.0.", i))
	}
	for _, c := range []struct {
		host         listedHost
		subnet, want string // want is the address, or the end of the error
	}{
		{hostWith("10.0.0.5", "192.168.0.5"), "192.168.0.0/16", "192.168.0.5"},
		{hostWith("10.0.0.5", "192.168.0.5"), "10.0.0.7/24", "10.0.0.5"},
		{hostWith("10.0.0.5", "10.0.0.5"), "10.0.0.0/8", "10.0.0.5"},
		{hostWith("10.0.0.5", "fe80::1", "2001:db8::5"), "::/0", "2001:db8::5"},
		{hostWith(), "10.0.0.0/8", "no address in that subnet; it has none"},
		{hostWith(services...), "10.0.0.0/8", "10.96.0.19 (eth19) and 180 more"},
	} {
		ip, err := InSubnet(c.host, netip.MustParsePrefix(c.subnet))
		if ip.String() != c.want && (err == nil || !strings.HasSuffix(err.Error(), c.want)) {
			t.Errorf("%s: got %v, %v; want %s", c.subnet, ip, err, c.want)
		}
	}
}

// The route to a host's secondary address has another source, so the list of addresses decides.
func TestOnHost(t *testing.T) {
	for endpoint, want := range map[string]bool{"10.0.0.6:1": true, "127.0.1.1:1": true, "10.0.0.7:1": false} {
		if got, err := OnHost(hostWith("10.0.0.5", "10.0.0.6"), netip.MustParseAddrPort(endpoint)); got != want || err != nil {
			t.Errorf("%s: got %v, %v; want %v", endpoint, got, err, want)
		}
	}
}

// An address that will not last is chosen only if the host has no better one, with or without a subnet.
func TestLastResorts(t *testing.T) {
	for name, mark := range map[string]func(*socket.HostAddr){
		"temporary":  func(a *socket.HostAddr) { a.Temporary = true },
		"no carrier": func(a *socket.HostAddr) { a.NoCarrier = true },
		"on lo":      func(a *socket.HostAddr) { a.OnLoopback = true },
	} {
		for want, host := range map[string]listedHost{
			"203.0.113.7": hostWith("10.0.0.5", "203.0.113.7"),
			"10.0.0.5":    hostWith("10.0.0.5"),
		} {
			mark(&host.addrs[0])
			if got, err := bestAddr(host.addrs); got.String() != want {
				t.Errorf("%s: got %v, %v; want %s", name, got, err, want)
			}
			if got, err := InSubnet(host, netip.MustParsePrefix("0.0.0.0/0")); got.String() != want || err != nil {
				t.Errorf("%s, in a subnet: got %v, %v; want %s", name, got, err, want)
			}
		}
	}
}

func TestSameSubnet(t *testing.T) {
	host := hostWith("10.0.0.5")
	host.addrs[0].Subnet = netip.MustParsePrefix("10.0.0.0/24")
	for ip, want := range map[string]bool{"10.0.0.9": true, "10.0.1.9": false} {
		if got := SameSubnet(host, host.addrs[0].IP, netip.MustParseAddr(ip)); got != want {
			t.Errorf("%s: got %v, want %v", ip, got, want)
		}
	}
}
