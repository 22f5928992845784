package socket

import (
	"net/netip"
	"slices"
	"testing"
)

func TestHostHasLoopback(t *testing.T) {
	loopback := netip.MustParseAddrPort("127.0.0.1:7400")
	addrs, err := System{}.HostAddrs()
	if !slices.ContainsFunc(addrs, func(a HostAddr) bool { return a.IP == loopback.Addr() && a.Interface != "" }) {
		t.Errorf("the host's addresses are %v, %v; want loopback among them", addrs, err)
	}
	if from, err := (System{}).Source(loopback); from != loopback.Addr() {
		t.Errorf("the source for loopback is %v, %v", from, err)
	}
}
