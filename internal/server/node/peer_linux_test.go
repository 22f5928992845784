package node

import (
	"context"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// All packets on the existing connections between nodes are suddenly dropped, without an error on
// either side. The nodes must notice the silence and open new connections, so that calls succeed
// again.
func TestSilentLinksAreReplaced(t *testing.T) {
	nodes, _ := startThree(t, nil)
	cl := dial(t, nodes[0])
	defer cl.Close()
	deploy(t, cl)
	for _, n := range nodes {
		awaitChannels(t, n, 4)
		n.incoming.mu.Lock()
		for _, conn := range n.incoming.conns {
			dropAll(t, conn.(*caller).Conn.(*peeked).Conn.(syscall.Conn))
		}
		n.incoming.mu.Unlock()
	}
	v, err := cl.Call(context.Background(), "counter", "inc")
	if got := mustSingleValue(t, v, err); got != int64(1) {
		t.Errorf("the counter is %v", got)
	}
}

// awaitChannels waits until a node has the given number of incoming connections ("channels") from its
// peers. Each peer opens two.
func awaitChannels(t *testing.T, n *Node, want int) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(TickInterval) {
		n.incoming.mu.Lock()
		got := len(n.incoming.conns)
		n.incoming.mu.Unlock()
		if got == want {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s has %d connections of members, want %d", n.Name(), got, want)
		}
	}
}

// dropAll makes the kernel drop all incoming packets of a connection.
func dropAll(t *testing.T, conn syscall.Conn) {
	t.Helper()
	raw, err := conn.SyscallConn()
	if err == nil {
		nothing := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}
		err = raw.Control(func(fd uintptr) {
			if err := unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &nothing}); err != nil {
				t.Error(err)
			}
		})
	}
	if err != nil {
		t.Error(err)
	}
}
