//go:build unix

package node

import (
	"net"
	"syscall"

	"github.com/syncsh/syncsh/internal/socket"
	"golang.org/x/sys/unix"
)

// directWrite returns a function that writes as much as it can without blocking and returns
// the number of bytes written. It returns nil if conn does not support this.
func directWrite(conn net.Conn) func(b []byte) int {
	if s, ok := conn.(sealed); ok && s.under.direct != nil {
		return s.writeNow
	}
	if p, ok := conn.(*peeked); ok {
		conn = p.Conn
	}
	if s, ok := conn.(socket.PartialWriter); ok {
		return s.WriteSome
	}
	sc, ok := conn.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return nil
	}
	return func(b []byte) (n int) {
		if len(b) == 0 {
			return 0
		}
		// Errors are left to the writer goroutine, which retries the same bytes.
		raw.Write(func(fd uintptr) bool {
			n, _ = unix.Write(int(fd), b)
			return true
		})
		return max(n, 0)
	}
}

// FilesMax returns the process's limit on open files.
func FilesMax() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil || limit.Cur > 1<<30 {
		return 1 << 30
	}
	return int(limit.Cur)
}
