//go:build !race

package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// rawBytesMax keeps a raw system call short, since the scheduler can't preempt it.
const rawBytesMax = 256 << 10

// Wrap returns conn with cheaper reads and writes, if it is a TCP connection.
func Wrap(conn net.Conn) net.Conn {
	if tcp, ok := conn.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			s := &rawConn{TCPConn: tcp, raw: raw}
			s.in.try, s.out.try = s.in.read, s.out.write
			return s
		}
	}
	return conn
}

type rawConn struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
}

// A transfer holds the arguments and results of a Read or Write in progress. A closure with
// these variables would be allocated for every call.
type transfer struct {
	mu    sync.Mutex
	try   func(fd uintptr) (done bool) // read or write
	b     []byte
	n     int
	errno syscall.Errno
}

// run calls t.try whenever the socket is ready, until it is done.
func (t *transfer) run(whenReady func(func(uintptr) bool) error, b []byte) (int, syscall.Errno, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.b = b
	t.n = 0
	t.errno = 0
	err := whenReady(t.try)
	t.b = nil
	return t.n, t.errno, err
}

func (t *transfer) read(fd uintptr) bool {
	t.n, t.errno = rawCall(syscall.SYS_READ, fd, t.b)
	return t.errno != syscall.EAGAIN
}

func (t *transfer) write(fd uintptr) bool {
	for t.errno = 0; t.n < len(t.b) && (t.errno == 0 || t.errno == syscall.EINTR); {
		var more int
		more, t.errno = rawCall(syscall.SYS_WRITE, fd, t.b[t.n:])
		t.n += more
	}
	return t.errno != syscall.EAGAIN
}

func rawCall(trap, fd uintptr, b []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(min(len(b), rawBytesMax)))
	return max(int(n), 0), errno
}

func (s *rawConn) Read(b []byte) (int, error) {
	n, errno, err := s.in.run(s.raw.Read, b)
	switch op, _ := err.(*net.OpError); {
	case op != nil: // a deadline or a closed connection; net/http ends a read that way after every request
		op.Op = "read"
		return 0, op
	case err != nil, errno == syscall.EINTR:
		return s.TCPConn.Read(b)
	case errno != 0:
		return 0, s.failed("read", errno)
	case n == 0 && len(b) > 0:
		return 0, io.EOF
	}
	return n, nil
}

func (s *rawConn) Write(b []byte) (int, error) {
	n, errno, err := s.out.run(s.raw.Write, b)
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
