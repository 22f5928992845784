package node

import (
	"errors"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// channelFrame is a message that a fake peer has received. A node has up to two connections, or channels,
// to each peer. The bulk flag is true if the message arrived on the channel that carries large
// transfers.
type channelFrame struct {
	wire.PeerMessage
	bulk bool
}

// fakePeer starts a listener that acts as a peer with the given protocol version. It returns the
// listener's address, and a channel that delivers every message that the peer receives.
func fakePeer(t *testing.T, version int) (addr string, frames <-chan channelFrame) {
	l := memnet.Listen(t, "127.0.0.1:0")
	received := make(chan channelFrame)
	serve := func(conn net.Conn) {
		defer conn.Close()
		if role, _ := wire.ReadPreamble(conn); role != wire.RolePeer {
			return
		}
		r := wire.NewReader(conn, wire.FrameBytesMax)
		frame, _ := r.Next()
		hello, _ := wire.DecodePeerHello(frame)
		welcome, mark := wire.BeginFrame(nil)
		conn.Write(wire.EndFrame(wire.AppendPeerWelcome(welcome, version), mark)) // error ignored: the next read would fail too
		for frame, err := r.Next(); err == nil; frame, err = r.Next() {
			m, _ := wire.DecodePeer(frame)
			select {
			case received <- channelFrame{m, hello.Bulk}:
			case <-t.Context().Done():
			}
		}
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
	return l.Addr().String(), received
}

// A node opens two connections, called channels, to each peer, and sends each message on the right one.
func TestMessagesTakeTheirChannel(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startNode(t, Config{Name: "n1", Addr: memnet.Addrs(t, 1)[0], Expect: 1})
		defer n.Kill()
		await(t, n)
		for version := wire.Spoken().Lowest; version <= wire.Version; version++ {
			addr, frames := fakePeer(t, version)
			n.book.heard(raft.ID(version), "other", addr)
			p := n.newPeer(raft.ID(version))
			defer p.cancel()
			for seen, deadline := map[raft.MessageKind]bool{}, time.Now().Add(patience); len(seen) < 2; {
				select {
				case f := <-frames:
					if f.bulk != f.IsBulk() {
						t.Fatalf("protocol %d: received %+v", version, f)
					}
					if f.Raft != nil {
						seen[f.Raft.Kind] = true
					}
				case now := <-time.After(TickInterval):
					if now.After(deadline) {
						t.Fatalf("protocol %d: only %v arrived", version, seen)
					}
					p.send(wire.PeerMessage{Raft: &raft.Message{Kind: raft.MsgAppend}})
					p.send(wire.PeerMessage{Raft: &raft.Message{Kind: raft.MsgHeartbeat}})
					p.send(wire.PeerMessage{Ping: &wire.Ping{}})
					p.flush(false)
				}
			}
			p.control.out.mu.Lock()
			if p.control.out.direct == nil && runtime.GOOS != "windows" {
				t.Errorf("protocol %d: the loop can't write to the connection itself", version)
			}
			p.control.out.mu.Unlock()
		}
	})
}

func TestElectionTimeoutSetting(t *testing.T) {
	for _, bad := range []time.Duration{-time.Second, 199 * time.Millisecond, time.Hour} {
		if _, err := Start(Config{Name: "n1", Single: true, ElectionTimeout: bad}); !errors.Is(err, ErrConfig) {
			t.Errorf("%v: %v", bad, err)
		}
	}
	for set, want := range map[time.Duration]int64{0: 600 + 3*300, 250 * time.Millisecond: 260} {
		n := startNode(t, Config{Name: "n1", Single: true, ElectionTimeout: set})
		defer n.Kill()
		await(t, n)
		got := make(chan int64)
		n.inbox.do(func(l *loop) {
			l.replica.SetRoundTrip(300)
			got <- l.status().ElectionTimeoutMs
		})
		if ms := <-got; ms != want {
			t.Errorf("setting %v at a round trip of 300 ms: %d ms, want %d", set, ms, want)
		}
	}
}
