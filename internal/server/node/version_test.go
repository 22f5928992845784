package node

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
)

// A node explicitly refuses an unsupported protocol version, whether it appears in
// the preamble or in a peer's hello.
func TestOtherVersionIsRefused(t *testing.T) {
	n := startNode(t, Config{Name: "n1", Single: true})
	t.Cleanup(n.Kill)
	await(t, n)
	for _, c := range []struct {
		name           string
		role           wire.Role
		preambleOffset byte // added to this build's protocol version to get the version sent in the preamble
		helloOffset    int
	}{
		{"preamble of a client", wire.RoleClient, 1, 0},
		{"preamble of a peer", wire.RolePeer, 1, 0},
		{"hello of a peer", wire.RolePeer, 0, 2},
	} {
		conn, err := n.Dial(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		conn.SetDeadline(time.Now().Add(patience)) // error ignored: the next read would fail too
		head := wire.AppendPreamble(nil, c.role)
		head[len(head)-1] += c.preambleOffset
		b, mark := wire.BeginFrame(head)
		if c.role == wire.RoleClient {
			b = wire.AppendHello(b, "raw")
		} else {
			b = wire.AppendPeerHello(b, wire.PeerHello{Versions: wire.Versions{Lowest: wire.Version + c.helloOffset, Highest: wire.Version + c.helloOffset}, Cluster: n.Cluster(), From: 99, To: n.id, Name: "n2"})
		}
		go conn.Write(wire.EndFrame(b, mark)) // in the background, because the node may not read it all
		frame, err := wire.NewReader(conn, wire.FrameBytesMax).Next()
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if refusal, err := wire.DecodeRefuse(frame); err != nil || !strings.Contains(refusal.Text, wire.ErrVersion.Error()) {
			t.Errorf("%s: refused with %q, %v", c.name, refusal.Text, err)
		}
		conn.Close()
	}
}
