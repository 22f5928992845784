//go:build linux || darwin

package socket

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// LimitUnsent makes writes to a TCP connection block once the kernel holds about so many bytes that
// it has yet to send. By default, it takes megabytes. Bytes in flight don't count, so a distant peer
// keeps its bandwidth. A connection that doesn't support the limit works without it.
func LimitUnsent(conn net.Conn, bytes int) {
	sc, ok := conn.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := sc.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) })
	}
}
