package socket

import (
	"fmt"
	"net"
	"slices"
	"testing"
)

// A temporary address is marked. One that has failed duplicate address detection on an interface is left out there.
func TestFlagsOfAddresses(t *testing.T) {
	flagsOf := parseAddrFlags(`20010db8000000000000000000000005 02 40 00 80     eth0
20010db8000000000000000000000005 03 40 00 c8     eth1
20010db800000000a1b2c3d4e5f60718 02 40 00 21     eth0
20010db8000000000000000000000009 02 40 00 c8     eth0
`)
	var ifaddrs []net.Addr
	for _, ip := range []string{"2001:db8::9", "2001:db8::5", "2001:db8::a1b2:c3d4:e5f6:718"} {
		ifaddrs = append(ifaddrs, &net.IPNet{IP: net.ParseIP(ip), Mask: net.CIDRMask(64, 128)})
	}
	var got []string
	for _, a := range usableAddrs(net.Interface{Index: 2, Name: "eth0", Flags: net.FlagUp}, ifaddrs, flagsOf) {
		got = append(got, fmt.Sprintf("%v, temporary %v", a.IP, a.Temporary))
	}
	want := []string{"2001:db8::5, temporary false", "2001:db8::a1b2:c3d4:e5f6:718, temporary true"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
