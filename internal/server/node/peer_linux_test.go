package node

import (
	"context"
	"net"
	"strings"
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
			dropPacketsOver(t, conn, 0)
		}
		n.incoming.mu.Unlock()
	}
	v, err := cl.Call(context.Background(), "counter", "inc")
	if got := mustSingleValue(t, v, err); got != int64(1) {
		t.Errorf("the counter is %v", got)
	}
}

// The connections that carry entries stop delivering a large one, while heartbeats and keepalives
// still pass. The nodes must replace them, so that the call succeeds.
func TestStalledConnectionsAreReplaced(t *testing.T) {
	nodes, _ := startThree(t, nil)
	leader, _ := awaitLeader(t, nodes)
	cl := dial(t, nodes[leader])
	defer cl.Close()
	deploy(t, cl)
	for _, n := range nodes {
		awaitChannels(t, n, 4)
		n.incoming.mu.Lock()
		for _, conn := range n.incoming.conns {
			dropPacketsOver(t, conn, 1450)
		}
		n.incoming.mu.Unlock()
	}
	v, err := cl.Call(context.Background(), "counter", "inc", 1, strings.Repeat("x", 3000))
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

// dropPacketsOver makes the kernel drop the larger incoming packets of a member's connection.
func dropPacketsOver(t *testing.T, conn net.Conn, bytes uint32) {
	t.Helper()
	raw, err := conn.(*caller).Conn.(*peeked).Conn.(syscall.Conn).SyscallConn()
	if err == nil {
		program := []unix.SockFilter{
			{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_LEN},
			{Code: unix.BPF_JMP | unix.BPF_JGT | unix.BPF_K, K: bytes, Jf: 1},
			{Code: unix.BPF_RET | unix.BPF_K, K: 0},
			{Code: unix.BPF_RET | unix.BPF_K, K: bytes},
		}
		err = raw.Control(func(fd uintptr) {
			if err := unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}); err != nil {
				t.Error(err)
			}
		})
	}
	if err != nil {
		t.Error(err)
	}
}
