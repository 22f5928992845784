package node

import (
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

// A node closes a peer's connection that delivers nothing.
func TestSilentPeerIsClosed(t *testing.T) {
	for version := wire.Spoken().Lowest; version <= wire.Version; version++ {
		memnet.Run(t, fmt.Sprint(version), func(t *testing.T) {
			n := startNode(t, Config{Name: "n1", Addr: memnet.Addrs(t, 1)[0], Expect: 1})
			await(t, n)
			conn, err := memnet.Dialer(t)(t.Context(), n.Addr())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			hello, mark := wire.BeginFrame(wire.AppendPreamble(nil, wire.RolePeer))
			hello = wire.AppendPeerHello(hello, wire.PeerHello{
				Versions: wire.Versions{Lowest: version, Highest: version}, Cluster: n.Cluster(), From: 7, To: n.ID(), Name: "other",
			})
			if _, err := conn.Write(wire.EndFrame(hello, mark)); err != nil {
				t.Fatal(err)
			}
			conn.SetReadDeadline(time.Now().Add(4 * silenceMax))
			_, err = io.Copy(io.Discard, conn)
			if os.IsTimeout(err) {
				t.Error("the idle connection is still open")
			}
		})
	}
}

// A follower whose applier is backlogged stops reading the leader's entries. It must not take that
// for silence, and close a good connection.
func TestBacklogIsNoSilence(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var blocked [3]atomic.Bool
		nodes, _ := startThree(t, func(i int, cfg *Config) {
			cfg.Memory = 64 << 20
			cfg.Data = ""
			cfg.onWork = func(*replica.Work) {
				if blocked[i].Load() {
					<-t.Context().Done()
				}
			}
		})
		leader, _ := awaitLeader(t, nodes)
		cl := dial(t, nodes[leader])
		deploy(t, cl)
		follower := nodes[(leader+1)%3]
		bulkConn := func() net.Conn {
			follower.incoming.mu.Lock()
			defer follower.incoming.mu.Unlock()
			return follower.incoming.conns[channelID{nodes[leader].ID(), true}]
		}
		before := bulkConn()
		largeCall := func() {
			if _, err := cl.Call(t.Context(), "counter", "inc", 1, strings.Repeat("x", 100_000)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(200 * time.Millisecond)
		}

		blocked[(leader+1)%3].Store(true)
		awaitCondition(t, "a backlog", func() bool {
			largeCall()
			return follower.backlogged.Load()
		})
		largeCall()
		time.Sleep(4 * silenceMax)
		if before == nil || bulkConn() != before {
			t.Error("the follower has lost its connection from the leader")
		}
	})
}
