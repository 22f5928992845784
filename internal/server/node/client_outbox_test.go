package node

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// An outbox sends bytes either directly from the goroutine that flushes it, or from its writer
// goroutine. The bytes must arrive exactly once and in order when the two are mixed, even if the
// kernel accepts only part of a write.
func TestOutboxOrder(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	receiver, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer receiver.Close()

	o := newOutbox()
	var directBytes, sent atomic.Int64
	o.sent = func(n int) { sent.Add(int64(n)) }
	done, writerErr := make(chan struct{}), make(chan error, 1)
	o.wake.set()
	go func() { writerErr <- o.write(conn, done) }()
	for { // wait until the writer goroutine has set o.direct, the function for direct writes
		o.mu.Lock()
		writeDirect := o.direct
		if writeDirect != nil {
			// Accept at most 1000 bytes per write, like a nearly full kernel buffer.
			o.direct = func(b []byte) int {
				n := writeDirect(b[:min(len(b), 1000)])
				directBytes.Add(int64(n))
				return n
			}
		}
		o.mu.Unlock()
		if writeDirect != nil {
			break
		}
	}
	const count = 200_000
	go func() {
		for i := range uint64(count) {
			o.mu.Lock()
			o.buf = binary.BigEndian.AppendUint64(o.buf, i)
			o.mu.Unlock()
			switch {
			case i%200 == 0:
				o.flush(true)
			case i%3100 == 0:
				o.wake.set()
			}
		}
		o.flush(true)
	}()
	if err := receiver.SetReadDeadline(time.Now().Add(patience)); err != nil { // lost bytes would otherwise block the read forever
		t.Fatal(err)
	}
	got := make([]byte, 8*count)
	if _, err := io.ReadFull(receiver, got); err != nil {
		t.Fatal(err)
	}
	for i := range uint64(count) {
		if v := binary.BigEndian.Uint64(got[8*i:]); v != i {
			t.Fatalf("value %d is %d", i, v)
		}
	}
	close(done)
	if err := <-writerErr; err != nil {
		t.Fatal(err)
	}
	if n := directBytes.Load(); n == 0 || n == 8*count {
		t.Errorf("%d of %d bytes left directly: the test shows one way only", n, 8*count)
	}
	if n := sent.Load(); n != 8*count {
		t.Errorf("told of %d bytes, %d were sent", n, 8*count)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.direct != nil || o.waiting() != 0 {
		t.Errorf("after the end: direct %v, %d bytes wait", o.direct != nil, o.waiting())
	}
}

// After a burst, an outbox gives its borrowed buffer back, and another connection borrows it. If the
// first still used it, one client would be sent the other's result.
func TestOutboxesShareNoBuffer(t *testing.T) {
	queue := func(o *outbox, text string) {
		o.reserve(len(text))
		o.buf = append(o.buf, text...)
	}
	burst := strings.Repeat("b", 2*clientKeepBytesMax)
	for range 100 { // a sync.Pool may drop a buffer instead of lending it again
		var received strings.Builder
		first, second := newOutbox(), newOutbox()
		first.keep = clientKeepBytesMax
		second.keep = clientKeepBytesMax
		first.use(func(b []byte) int {
			received.Write(b)
			return len(b)
		})
		queue(&first, burst)
		first.flush(true)
		received.Reset()

		const own = "the first client's result"
		queue(&first, own)
		queue(&second, strings.Repeat("the second client's result", 100))
		first.flush(true)
		if got := received.String(); got != own {
			t.Fatalf("the first client received %q, want %q", got, own)
		}
	}
}
