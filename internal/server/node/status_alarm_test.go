package node

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// dialAs opens a peer connection to the node n, pretending to be the given member. It does so by
// sending that member's id, name and address in the hello, the connection's first message.
func dialAs(t *testing.T, n, member *Node) net.Conn {
	t.Helper()
	conn, err := n.Dial(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(patience)) // the error is ignored, because later I/O would fail too
	hello, mark := wire.BeginFrame(wire.AppendPreamble(nil, wire.RolePeer))
	hello = wire.EndFrame(wire.AppendPeerHello(hello, wire.PeerHello{
		Versions: wire.Spoken(), Cluster: n.Cluster(), From: member.ID(), To: n.ID(), Name: member.Name(), Addr: member.Addr(), Run: member.run,
	}), mark)
	if _, err := conn.Write(hello); err != nil {
		t.Fatal(err)
	}
	frame, err := wire.NewReader(conn, wire.HelloFrameBytesMax).Next()
	if err == nil {
		_, err = wire.DecodePeerWelcome(frame)
	}
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// A member that sends bogus Raft messages must not be able to stop another node. The node must
// refuse the member's attempts to claim leadership, truncate the log and replace the state. It must
// keep serving calls, and report alarms in its status.
func TestAlarms(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes, addrs := startThree(t, nil)
		cl, err := client.Dial(context.Background(), client.Config{Addrs: addrs, Timeout: patience, Dial: memnet.Dialer(t)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cl.Close() })
		deploy(t, cl)
		var s *client.Status
		awaitStatus(t, cl, "three that agree", func(now *client.Status) bool { s = now; return converged(3)(now) })
		leads := slices.IndexFunc(nodes, func(n *Node) bool { return n.Name() == s.Leader })
		victim, liar := nodes[(leads+1)%3], nodes[(leads+2)%3]
		conn := dialAs(t, victim, liar)
		entry := func(term raft.Term) []raft.Entry {
			return []raft.Entry{{Index: raft.Index(s.Index.Commit) + 100, Term: term, Span: uint32(s.Index.Commit) + 99, Kind: raft.EntryNoop}}
		}
		term := raft.Term(s.Term)
		config := raft.Configuration{Members: []raft.Member{{ID: liar.ID(), Role: raft.Voter}}}
		for _, m := range []raft.Message{
			{Kind: raft.MsgHeartbeat, Term: term},
			{Kind: raft.MsgAppend, Term: term + 1, LogIndex: 1, LogTerm: 1, Entries: entry(term + 1)},
			{Kind: raft.MsgSnapshot, Term: term + 1, Snapshot: &raft.SnapshotChunk{Meta: raft.SnapshotMeta{Index: raft.Index(s.Index.Commit), Term: term + 1, Config: config}}},
			{Kind: raft.MsgHeartbeat, Term: 1 << 62},
		} {
			m.From, m.To = liar.ID(), victim.ID()
			b, mark := wire.BeginFrame(nil)
			if _, err := conn.Write(wire.EndFrame(wire.AppendPeer(b, wire.PeerMessage{Raft: &m}), mark)); err != nil {
				t.Fatal(err)
			}
		}
		awaitStatus(t, cl, "the alarms", func(s *client.Status) bool {
			var kinds []string
			for _, n := range s.Nodes {
				for _, a := range n.Alarms {
					if n.Name != victim.Name() || a.Count == 0 || !strings.HasPrefix(a.Text, "from "+liar.Name()+": ") {
						t.Fatalf("%s has the alarm %+v", n.Name, a)
					}
					kinds = append(kinds, a.Name)
				}
			}
			return slices.Equal(kinds, []string{"bad_message", "log_differs", "second_leader", "wrong_snapshot"})
		})
		if _, err := cl.Call(context.Background(), "counter", "inc"); err != nil {
			t.Fatal(err)
		}
		awaitStatus(t, cl, "all to go on", converged(3))
		takeAlarms(victim)
	})
}

// While a node's main loop is busy, the node reads only a limited amount of data from a peer.
func TestPeersAreBounded(t *testing.T) {
	effort.Long(t)
	n, _ := startTallyNode(t, Config{})
	busy, release := context.WithCancel(context.Background())
	t.Cleanup(release)
	entered := make(chan struct{})
	n.inbox.do(func(*loop) {
		close(entered)
		<-busy.Done()
	})
	<-entered
	conn := dialAs(t, n, &Node{id: 77, cfg: Config{Name: "liar"}})
	frames := 2 * (n.inbox.bytesMax>>20 + 1)
	sent := make(chan error)
	go func() {
		m := raft.Message{Kind: raft.MsgAppend, From: 77, To: n.ID(), Term: 1, LogIndex: 1, LogTerm: 1,
			Entries: []raft.Entry{{Index: 2, Term: 1, Span: 1, Kind: raft.EntryBatch, Data: make([]byte, 1<<20)}}}
		b, mark := wire.BeginFrame(nil)
		b = wire.EndFrame(wire.AppendPeer(b, wire.PeerMessage{Raft: &m}), mark)
		var err error
		for range frames {
			_, werr := conn.Write(b)
			if err == nil {
				err = werr
			}
		}
		sent <- err
	}()
	held := 0
	awaitCondition(t, "the peer to be kept waiting", func() bool {
		n.inbox.mu.Lock()
		defer n.inbox.mu.Unlock()
		held = len(n.inbox.in.peers)
		return n.inbox.taken != nil || held == frames
	})
	if held > frames/2 {
		t.Errorf("%d MiB of a peer's messages wait", held)
	}
	release()
	if err := <-sent; err != nil {
		t.Error(err)
	}
	if all := n.entering.Load(); all > 2<<20 {
		t.Errorf("%d bytes count as arriving", all)
	}
}
