package node

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/socket"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

// Once a connection acts for users, their results must not pile up in the kernel.
func TestActingLimitsUnsentBytes(t *testing.T) {
	conn, err := net.Dial("tcp", memnet.Listen(t, "127.0.0.1:0").Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	c := &clientConn{socket: socket.Wrap(conn)}
	for _, acting := range []string{"", "ann"} {
		c.admit(&wire.Request{Op: wire.OpQuery, As: acting, Payload: command.AppendQuery(nil, "counter", "get", nil)})
		var limit int
		raw.Control(func(fd uintptr) { limit, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT) })
		if err != nil {
			t.Skipf("the kernel has no such limit: %v", err)
		}
		if got, want := limit == readsTurnBytes, acting != ""; got != want {
			t.Errorf("acting for %q: the limit is %d, want %d only for a user", acting, limit, readsTurnBytes)
		}
	}
}
