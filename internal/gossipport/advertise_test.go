package gossipport

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/socket"
	"github.com/syncsh/syncsh/internal/test/fault"
)

func TestBestAddr(t *testing.T) {
	for host, want := range map[string]string{
		"lo=127.0.0.1,eth0=203.0.113.7,docker0=172.17.0.1,br-0123456789ab=172.18.0.1,virbr0=192.168.122.1": "203.0.113.7",
		"docker0=172.17.0.1,eth0=203.0.113.7,eth1=10.0.0.5":                                                "10.0.0.5",
		"lo=127.0.0.1,eth0=172.17.0.2":                                                                     "172.17.0.2", // in a container, eth0 has an address in Docker's range
		"kube-ipvs0=10.96.0.1,cni0=10.244.0.1,br-lan=192.168.1.2":                                          "192.168.1.2",
		"vEthernet (WSL (Hyper-V firewall))=172.20.0.1,vEthernet (External)=192.168.1.2":                   "192.168.1.2",
		"docker0=172.17.0.1,eth0=fe80::1,eth0=2001:db8::7":                                                 "2001:db8::7",
		"docker0=172.17.0.1,eth0=169.254.1.1,lo=127.0.0.1":                                                 "127.0.0.1",
		"docker0=172.17.0.1": "invalid IP",
	} {
		var addrs []socket.HostAddr
		for pair := range strings.SplitSeq(host, ",") {
			iface, ip, _ := strings.Cut(pair, "=")
			addrs = append(addrs, socket.HostAddr{Interface: iface, IP: netip.MustParseAddr(ip)})
		}
		if got, err := bestAddr(addrs); got.String() != want || got.IsValid() != (err == nil) {
			t.Errorf("%s: %v, %v, want %s", host, got, err, want)
		}
	}
}

// Debian resolves a host's own name to 127.0.1.1. A node that advertises that name gossips the
// address that it is bound to, unless that is a loopback one too or a proxy is in front of it.
func TestOwnNameOnLoopback(t *testing.T) {
	defer new(fault.Resolver).Install()()
	own := fault.NameOf(netip.MustParseAddrPort("127.0.1.1:7400"))
	for _, c := range []struct{ bind, advertise, want string }{
		{"192.0.2.5:7400", own, "192.0.2.5:7400"},
		{"127.0.0.5:7400", own, "127.0.1.1:7400"},
		{"192.0.2.5:7000", own, "127.0.1.1:7400"},
		{"192.0.2.5:7400", "127.0.1.1:7400", "127.0.1.1:7400"},
	} {
		if got, err := Advertised(socket.System{}, c.bind, c.advertise); got.String() != c.want {
			t.Errorf("bound to %s, advertising %s: got %v, %v; want %s", c.bind, c.advertise, got, err, c.want)
		}
	}
}

func TestServed(t *testing.T) {
	var name []netip.AddrPort
	for _, addr := range []string{"[2001:db8::1]:7400", "192.0.2.1:7400", "192.0.2.2:7400"} {
		name = append(name, netip.MustParseAddrPort(addr))
	}
	for bind, want := range map[string]string{
		"192.0.2.2:7400":     "192.0.2.2:7400",
		"192.0.2.2:7000":     "192.0.2.2:7400", // the port is forwarded
		"10.0.0.1:7400":      "192.0.2.1:7400", // behind a NAT
		"[2001:db8::9]:7400": "[2001:db8::1]:7400",
		"[::]:7400":          "[2001:db8::1]:7400",
	} {
		if got := served(name, bind); got.String() != want {
			t.Errorf("bound to %s: got %v, want %s", bind, got, want)
		}
	}
	if got := served(name[:1], "10.0.0.1:7400"); got != name[0] {
		t.Errorf("without an address of the bound family: got %v, want %v", got, name[0])
	}
}
