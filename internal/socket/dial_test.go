package socket

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
)

func TestDialTriesEachEndpoint(t *testing.T) {
	listen := func() (net.Listener, netip.AddrPort) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l, l.Addr().(*net.TCPAddr).AddrPort()
	}
	_, open := listen()
	l, closed := listen()
	l.Close()

	conn, err := Dial(t.Context(), []netip.AddrPort{closed, open, closed})
	if err != nil || conn.RemoteAddr().String() != open.String() {
		t.Fatalf("got %v, %v; want a connection to %v", conn, err, open)
	}
	conn.Close()
	if _, err := Dial(t.Context(), []netip.AddrPort{closed, closed}); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("without a listener: got %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Dial(ctx, []netip.AddrPort{open, open}); !errors.Is(err, context.Canceled) {
		t.Errorf("after a cancellation: got %v", err)
	}
}
