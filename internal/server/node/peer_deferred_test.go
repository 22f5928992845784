package node

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// unconnectedChannel returns an open channel without a writer goroutine.
func unconnectedChannel(budget int64) *peerChannel {
	n := new(Node)
	n.holders.peers.limit.Store(budget)
	return &peerChannel{peer: &peer{node: n}, out: newOutbox(), version: wire.Version}
}

func appendMessage(index raft.Index, data []byte) wire.PeerMessage {
	entry := raft.Entry{Index: index + 1, Term: 1, Span: 1, Kind: raft.EntryBatch, Data: data}
	return wire.PeerMessage{Raft: &raft.Message{Kind: raft.MsgAppend, LogIndex: index, Entries: []raft.Entry{entry}}}
}

// The loop must not copy what a member needs to catch up. Yet it counts against the budget, until the
// connection breaks.
func TestSenderCopiesNoBacklog(t *testing.T) {
	const budget = 32 << 20
	for _, size := range []int{10 << 10, 1 << 20} {
		c := unconnectedChannel(budget)
		data := make([]byte, size)
		sent := 0
		for sent < budget && c.send(appendMessage(1, data)) {
			sent += size
		}
		if allocated := cap(c.out.buf); allocated > 2*encodeBytesMax {
			t.Errorf("messages of %d bytes: the sender has a buffer of %d", size, allocated)
		}
		if waiting := c.out.waiting(); sent < budget/4 || sent > budget/2+size || waiting < sent {
			t.Errorf("messages of %d bytes: %d were accepted, and %d are counted", size, sent, waiting)
		}
		c.close()
		if waiting := c.out.waiting(); waiting != 0 {
			t.Errorf("%d bytes wait for a closed channel", waiting)
		}
	}
}

// However a sender and the writer take turns, all messages leave unchanged and in order, without a
// further flush.
func TestDeferredMessagesKeepTheirOrder(t *testing.T) {
	data := make([]byte, writeBytesMax+1)
	rand.NewChaCha8([32]byte{}).Read(data)
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := unconnectedChannel(1 << 30)
		var got, want, taken []byte
		c.out.use(func(b []byte) int {
			n := random.IntN(len(b) + 1)
			got = append(got, b[:n]...)
			return n
		})
		// This is half a turn of the writer. It reports false if the writer is asleep.
		write := func() bool {
			if len(taken) > 0 {
				got = append(got, taken...)
				taken = taken[:0]
				c.out.written()
				return true
			}
			select {
			case <-c.out.wake:
				taken, _ = c.out.take(taken)
				return true
			default:
				return false
			}
		}
		send := func(m wire.PeerMessage) {
			want = appendPeerFrame(want, m)
			if !c.send(m) {
				t.Fatalf("seed %d: a message was dropped", seed)
			}
		}

		for step := range 60 {
			switch random.IntN(8) {
			case 0, 1:
				sizes := []int{10, 10, encodeBytesMax / 2, len(data)}
				m := appendMessage(raft.Index(step), data[:sizes[random.IntN(len(sizes))]])
				send(m)
				*m.Raft = raft.Message{} // the replica reuses it
			case 2:
				result := bytes.Clone(data[:1000])
				send(wire.PeerMessage{ForwardReply: &wire.ForwardReply{ID: uint64(step), Result: result}})
				clear(result)
			case 3:
				c.out.flush(true)
			case 4:
				c.renew()
			default:
				write()
			}
		}
		c.out.flush(false)
		for write() {
		}
		if !reflect.DeepEqual(framesBesidesRenewals(t, got), framesBesidesRenewals(t, want)) {
			t.Errorf("seed %d: the peer has received other messages than were sent", seed)
		}
		if waiting := c.out.waiting(); waiting != 0 {
			t.Errorf("seed %d: %d bytes are still counted", seed, waiting)
		}
	}
}

func framesBesidesRenewals(t *testing.T, stream []byte) (frames []string) {
	r := wire.NewReader(bytes.NewReader(stream), wire.FrameBytesMax)
	for frame, err := r.Next(); err == nil; frame, err = r.Next() {
		kind, err := wire.FrameType(frame)
		if err != nil {
			t.Fatal(err)
		}
		if kind != wire.FrameAgain {
			frames = append(frames, string(frame))
		}
	}
	return frames
}
