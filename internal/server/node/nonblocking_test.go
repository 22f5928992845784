//go:build unix

package node

import (
	"bytes"
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/secure"
)

// The main loop writes directly to a peer's connection. If the peer does not read and the kernel's
// buffer fills up, such a write must return without blocking, and no data may be lost.
func TestWriteNow(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	keys := secure.Keys{secure.NewKey()}
	accepted := make(chan net.Conn, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		c, err := secure.Accept(conn, keys, nil)
		if err != nil {
			return
		}
		accepted <- c
	}()
	n := &Node{ctx: context.Background()}
	n.guard.keys.Store(&keys)
	conn, err := n.dialNode(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	other := <-accepted
	defer other.Close()
	conn.SetDeadline(time.Now().Add(patience)) // error ignored: the next read would fail too
	other.SetDeadline(time.Now().Add(patience))
	write := directWrite(conn)
	part := make([]byte, directBytesMax)
	var sent []byte
	// Write until the kernel's buffer is full.
	for i := 0; ; i++ {
		for j := range part {
			part[j] = byte(i + j)
		}
		if write(part) == 0 {
			break
		}
		sent = append(sent, part...)
	}
	got := make([]byte, len(sent)+len(part))
	go conn.Write(part) // error ignored: the next read would fail too
	if _, err := io.ReadFull(other, got); err != nil || !bytes.Equal(got, append(sent, part...)) {
		t.Errorf("%d bytes were sent, what came is another text; %v", len(sent), err)
	}
}
