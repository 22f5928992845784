package memnet

import (
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
)

// A conn is one end of a TCP connection.
type conn struct {
	net           *Net
	in, out       *stream
	local, remote netip.AddrPort

	readDeadline  time.Time
	writeDeadline time.Time
	writing       bool // a Write is waiting for room, and others must not come between its bytes
	closed        bool
}

func (c *conn) Read(b []byte) (int, error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	s := c.in
	for {
		switch {
		case c.closed:
			return 0, c.failure("read", net.ErrClosed)
		case s.packet.To.frozen:
			s.packet.To.thawed.Wait()
		case isPast(c.readDeadline):
			return 0, c.failure("read", os.ErrDeadlineExceeded)
		case s.aborted:
			return 0, c.failure("read", syscall.ECONNRESET)
		case s.readable > 0:
			return s.take(b), nil
		case s.endArrived:
			return 0, io.EOF
		default:
			s.wait(c.readDeadline)
		}
	}
}

func (c *conn) Write(b []byte) (written int, err error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	s := c.out
	for c.writing {
		s.wait(time.Time{})
	}
	c.writing = true
	defer func() {
		c.writing = false
		s.changed.Broadcast()
	}()
	for {
		if err := c.writeErr(); err != nil {
			return written, c.failure("write", err)
		}
		written += s.put(b[written:])
		if written == len(b) {
			return written, nil
		}
		s.wait(c.writeDeadline)
	}
}

// WriteSome implements socket.PartialWriter.
func (c *conn) WriteSome(b []byte) int {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.writing || c.writeErr() != nil {
		return 0
	}
	return c.out.put(b)
}

func (c *conn) writeErr() error {
	switch {
	case c.closed:
		return net.ErrClosed
	case isPast(c.writeDeadline):
		return os.ErrDeadlineExceeded
	case c.out.aborted:
		return syscall.EPIPE
	}
	return nil
}

// Close still delivers what was written.
func (c *conn) Close() error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.closed {
		return c.failure("close", net.ErrClosed)
	}
	c.closed = true
	c.in.packet.To.thawed.Broadcast() // ends a Read on a frozen host
	c.in.abandon()
	c.out.ended = true
	c.out.transmit()
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	c.SetReadDeadline(t) // never fails
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.readDeadline = t
	c.in.changed.Broadcast()
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.writeDeadline = t
	c.out.changed.Broadcast()
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

func (c *conn) failure(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

func isPast(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }
