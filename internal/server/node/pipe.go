package node

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// pipeBytesMax bounds the data buffered in one direction of a pipe, like a socket buffer.
const pipeBytesMax = 64 << 10

// A pipeEnd is one end of an in-process connection. Unlike net.Pipe it is buffered, so a
// request or response can be written without blocking, and thus without a writer goroutine.
type pipeEnd struct{ in, out *pipeBuffer }

// pipeBuffer is one direction of a pipe.
type pipeBuffer struct {
	writing sync.Mutex // held for a whole Write, which may wait for room

	mu             sync.Mutex
	changed        sync.Cond
	data           bytes.Buffer
	reader, writer pipeSide
}

type pipeSide struct {
	closed   bool
	deadline time.Time
}

func newPipe() (a, b pipeEnd) {
	x, y := new(pipeBuffer), new(pipeBuffer)
	x.changed.L, y.changed.L = &x.mu, &y.mu
	return pipeEnd{x, y}, pipeEnd{y, x}
}

// Read returns io.EOF once the other end is closed and all its data has been read.
func (e pipeEnd) Read(b []byte) (int, error) {
	p := e.in
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch err := p.reader.err(); {
		case err != nil:
			return 0, err
		case p.data.Len() > 0:
			p.changed.Broadcast()
			return p.data.Read(b)
		case p.writer.closed:
			return 0, io.EOF
		}
		p.wait(p.reader.deadline)
	}
}

func (e pipeEnd) Write(b []byte) (written int, err error) {
	p := e.out
	p.writing.Lock()
	defer p.writing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		if err := p.writer.err(); err != nil {
			return written, err
		}
		if p.reader.closed {
			return written, io.ErrClosedPipe
		}
		if written += p.put(b[written:]); written == len(b) {
			return written, nil
		}
		p.wait(p.writer.deadline)
	}
}

// WriteNow implements wire.Local.
func (e pipeEnd) WriteNow(b []byte) int {
	p := e.out
	if !p.writing.TryLock() {
		return 0
	}
	defer p.writing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reader.closed || p.writer.closed || p.data.Len()+len(b) > pipeBytesMax {
		return 0
	}
	return p.put(b)
}

func (e pipeEnd) Close() error {
	e.in.change(func() { e.in.reader.closed = true })
	e.out.change(func() { e.out.writer.closed = true })
	return nil
}

func (e pipeEnd) SetDeadline(t time.Time) error {
	e.SetReadDeadline(t) // never fails
	return e.SetWriteDeadline(t)
}

func (e pipeEnd) SetReadDeadline(t time.Time) error {
	e.in.change(func() { e.in.reader.deadline = t })
	return nil
}

func (e pipeEnd) SetWriteDeadline(t time.Time) error {
	e.out.change(func() { e.out.writer.deadline = t })
	return nil
}

func (pipeEnd) LocalAddr() net.Addr  { return pipeAddr{} }
func (pipeEnd) RemoteAddr() net.Addr { return pipeAddr{} }

type pipeAddr struct{}

func (pipeAddr) Network() string { return "pipe" }
func (pipeAddr) String() string  { return "pipe" }

func (s *pipeSide) err() error {
	switch {
	case s.closed:
		return io.ErrClosedPipe
	case !s.deadline.IsZero() && time.Until(s.deadline) <= 0:
		return os.ErrDeadlineExceeded
	}
	return nil
}

// put appends as much of b as fits. The caller holds mu.
func (p *pipeBuffer) put(b []byte) int {
	n, _ := p.data.Write(b[:min(len(b), pipeBytesMax-p.data.Len())])
	if n > 0 {
		p.changed.Broadcast()
	}
	return n
}

// wait returns after a change, or at the deadline. The caller holds mu.
func (p *pipeBuffer) wait(deadline time.Time) {
	if !deadline.IsZero() {
		defer time.AfterFunc(time.Until(deadline), func() { p.change(func() {}) }).Stop()
	}
	p.changed.Wait()
}

// change runs f under mu and wakes all waiters.
func (p *pipeBuffer) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
	p.changed.Broadcast()
}
