//go:build !race

package socket

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// rawBytesMax keeps a raw system call short, since the scheduler can't preempt it.
const rawBytesMax = 256 << 10

// Wrap returns conn with cheaper reads and writes, if it is a TCP connection.
func Wrap(conn net.Conn) net.Conn {
	if tcp, ok := conn.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			return &rawConn{tcp, raw}
		}
	}
	return conn
}

type rawConn struct {
	*net.TCPConn
	raw syscall.RawConn
}

func rawCall(trap, fd uintptr, b []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(min(len(b), rawBytesMax)))
	return max(int(n), 0), errno
}

func (s *rawConn) Read(b []byte) (int, error) {
	var n int
	var errno syscall.Errno
	err := s.raw.Read(func(fd uintptr) bool {
		n, errno = rawCall(syscall.SYS_READ, fd, b)
		return errno != syscall.EAGAIN
	})
	switch {
	case err != nil, errno == syscall.EINTR:
		return s.TCPConn.Read(b) // reports a deadline or a closed connection in the usual form
	case errno != 0:
		return 0, s.failed("read", errno)
	case n == 0 && len(b) > 0:
		return 0, io.EOF
	}
	return n, nil
}

func (s *rawConn) Write(b []byte) (int, error) {
	var n int
	var errno syscall.Errno
	err := s.raw.Write(func(fd uintptr) bool {
		for errno = 0; n < len(b) && (errno == 0 || errno == syscall.EINTR); {
			var more int
			more, errno = rawCall(syscall.SYS_WRITE, fd, b[n:])
			n += more
		}
		return errno != syscall.EAGAIN
	})
	if op, ok := err.(*net.OpError); ok {
		op.Op = "write"
	} else if errno != 0 {
		err = s.failed("write", errno)
	}
	return n, err
}

// WriteSome implements PartialWriter.
func (s *rawConn) WriteSome(b []byte) (n int) {
	if len(b) > 0 {
		s.raw.Write(func(fd uintptr) bool {
			n, _ = rawCall(syscall.SYS_WRITE, fd, b)
			return true
		})
	}
	return n
}

func (s *rawConn) failed(op string, errno syscall.Errno) error {
	return &net.OpError{Op: op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: os.NewSyscallError(op, errno)}
}
