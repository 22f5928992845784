package node

import (
	"bytes"
	"net"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
)

func newPipeClientConn(t *testing.T, n *Node) *clientConn {
	ours, theirs := net.Pipe()
	t.Cleanup(func() { ours.Close(); theirs.Close() })
	return &clientConn{node: n, conn: ours, out: newOutbox()}
}

// newBudgetOnlyNode returns a node with only its memory budget set up.
func newBudgetOnlyNode(memory int64) *Node {
	n := &Node{}
	n.setBudget(replica.NewBudget(memory, replica.Fsync))
	return n
}

// A client that does not read its responses is disconnected before they exceed
// the limit, and their memory is released.
func TestUnreadResponsesOfOneClient(t *testing.T) {
	n := newBudgetOnlyNode(0)
	c := newPipeClientConn(t, n)
	const bytesBeingWritten = connBytesMax - 4<<20
	c.out.writing = bytesBeingWritten
	n.holders.responses.Store(bytesBeingWritten)
	for i := range 20 {
		c.Reply(uint64(i), make([]byte, 1<<20))
		if w := c.out.waiting(); w > connBytesMax || n.holders.responses.Load() != int64(w) {
			t.Fatalf("%d bytes wait, %d in all", w, n.holders.responses.Load())
		}
	}
	if !c.Gone() || n.holders.responses.Load() != bytesBeingWritten {
		t.Errorf("gone %v, %d bytes are left", c.Gone(), n.holders.responses.Load())
	}
	// Consume the signal that would wake the connection's writer for the queued responses. The
	// writer then sees only that the connection is done, and must still release their memory.
	<-c.out.wake
	done := make(chan struct{})
	close(done)
	c.write(done)
	if n.holders.responses.Load() != 0 {
		t.Errorf("%d bytes are left of a client that is gone", n.holders.responses.Load())
	}
}

// A node limits the total memory for responses that clients have not read yet. At that limit, a
// large response is replaced by an error, but a small response is still sent. Once the queued
// responses have been written, large responses are accepted again.
func TestUnreadResponsesOfAllClients(t *testing.T) {
	n := newBudgetOnlyNode(0)
	n.holders.responses.Store(n.holders.responses.Limit() - 1<<20) // as if other clients' unread responses left only 1 MiB free
	c := newPipeClientConn(t, n)
	queueResponse := func(size int) int {
		before := len(c.out.buf)
		c.Reply(1, command.AppendOK(nil, 1, codec.AppendString(codec.AppendArrayLen(nil, 1), strings.Repeat("x", size))))
		return len(c.out.buf) - before
	}
	if got := queueResponse(1 << 19); got < 1<<19 {
		t.Errorf("an answer that there is room for has %d bytes", got)
	}
	if got := queueResponse(1 << 20); got > 1000 {
		t.Errorf("a large answer beyond the bound has %d bytes", got)
	}
	if got := queueResponse(1000); got < 1000 {
		t.Errorf("a small answer beyond the bound has %d bytes", got)
	}
	r := wire.NewReader(bytes.NewReader(c.out.buf), wire.FrameBytesMax)
	for _, want := range []command.Code{command.CodeOK, command.CodeTimeout, command.CodeOK} {
		frame, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		if _, res, err := wire.DecodeReply(frame); err != nil || res.Code != want {
			t.Fatalf("%v %v, want %v", res.Code, err, want)
		}
	}
	out, _ := c.out.take(nil)
	taken := len(out)
	if w := c.out.waiting(); w != taken {
		t.Errorf("%d bytes are being written, %d count", taken, w)
	}
	c.out.written()
	n.holders.responses.Add(-int64(taken))
	if got := queueResponse(1 << 19); got < 1<<19 {
		t.Errorf("after the writer has written an answer has %d bytes", got)
	}
}

// A node limits the total memory for responses that clients have not read yet, and small responses
// count too. When the node is over that limit, it disconnects a client that holds more than its
// share. A client that keeps reading stays connected.
func TestUnreadSmallResponsesOfAllClients(t *testing.T) {
	n := newBudgetOnlyNode(512 << 20)
	small := make([]byte, largeBytes)
	var clients []*clientConn
	for range 10 {
		c := newPipeClientConn(t, n)
		clients = append(clients, c)
		for range (4 << 20) / len(small) {
			c.Reply(1, small)
		}
		if all := n.holders.responses.Load(); all > n.holders.responses.Limit()+2*largeBytes*int64(len(clients)) {
			t.Fatalf("%d clients have %d bytes waiting", len(clients), all)
		}
	}
	if last := clients[len(clients)-1]; !last.Gone() {
		t.Error("a client that fetches nothing is not cut off")
	}
	good := newPipeClientConn(t, n)
	good.Reply(1, small)
	if good.Gone() {
		t.Error("a client that has fetched all is cut off")
	}
}
