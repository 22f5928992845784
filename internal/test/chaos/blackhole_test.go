//go:build linux

package chaos

import (
	"net"
	"slices"

	"golang.org/x/sys/unix"
)

// This file has the faults under which a connection stays open, but some of its data never arrives.

// packetBytesMax is the largest packet that passes a link with dropsLarge.
const packetBytesMax = 1450

// filterPackets makes the kernel drop the large packets that reach the proxy's two sockets over a
// link with dropsLarge. The senders retransmit them in vain, as they would on a real path. A socket
// filter needs no privileges, and leaves the host's other traffic alone. The caller holds l.mu.
func (l *links) filterPackets(r *relay) {
	filterSocket(r.accepted, l.states[link{r.from, r.to}].dropsLarge)
	filterSocket(r.upstream, l.states[link{r.to, r.from}].dropsLarge)
}

// filterSocket ignores errors: the connection may have been closed, or have no filter to detach.
func filterSocket(conn net.Conn, dropsLarge bool) {
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		return
	}
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_LEN},
		{Code: unix.BPF_JMP | unix.BPF_JGT | unix.BPF_K, K: packetBytesMax, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
		{Code: unix.BPF_RET | unix.BPF_K, K: packetBytesMax},
	}
	raw.Control(func(fd uintptr) {
		if dropsLarge {
			unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
		} else {
			unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)
		}
	})
}

// stall makes the proxy stop forwarding one direction of one connection that k.from has opened to
// k.to. rank selects the connection, from 0 for the busiest. New connections are not affected.
func (l *links) stall(k link, rank int, reverse bool) (undo func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var open []*relay
	for r := range l.relays {
		if (link{r.from, r.to}) == k {
			open = append(open, r)
		}
	}
	if len(open) == 0 {
		return func() {}
	}
	slices.SortFunc(open, func(a, b *relay) int { return b.bytes - a.bytes })
	r := open[min(rank, len(open)-1)]
	r.stalled = k
	if reverse {
		r.stalled = link{k.to, k.from}
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		r.stalled = link{}
		l.changed.Broadcast()
	}
}

// resetPeers breaks all connections between nodes.
func (l *links) resetPeers() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for r := range l.relays {
		if r.from != clientEndpoint {
			l.closeRelay(r)
		}
	}
}
