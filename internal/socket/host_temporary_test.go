package socket

import (
	"net/netip"
	"testing"
)

func TestTemporaryAddrs(t *testing.T) {
	got := temporaryAddrs(`20010db8000000000000000000000005 02 40 00 80     eth0
20010db800000000a1b2c3d4e5f60718 02 40 00 21     eth0
`)
	if got[netip.MustParseAddr("2001:db8::5")] || !got[netip.MustParseAddr("2001:db8::a1b2:c3d4:e5f6:718")] {
		t.Errorf("got %v, want only the second address", got)
	}
}
