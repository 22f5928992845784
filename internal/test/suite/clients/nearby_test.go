package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/server/web"
	"github.com/syncsh/syncsh/internal/socket"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/persist"
)

// A firewall is a node's network, whose outgoing connections can be blocked.
type firewall struct {
	socket.System
	blocked context.Context
}

func (f firewall) Dial(ctx context.Context, endpoints []netip.AddrPort) (net.Conn, error) {
	if f.blocked.Err() != nil {
		return nil, syscall.ECONNREFUSED
	}
	conn, err := f.System.Dial(ctx, endpoints)
	if err == nil {
		context.AfterFunc(f.blocked, func() { conn.Close() })
	}
	return conn, err
}

// distant returns an address at which a node's HTTP API is in another region.
func distant(t *testing.T, addr string) string {
	server := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			time.Sleep(80 * time.Millisecond)
			r.SetURL(&url.URL{Scheme: "http", Host: addr})
		},
		ErrorLog: log.New(io.Discard, "", 0),
	})
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// A breakableNode runs in the test's process, so that its faults need no privileges.
type breakableNode struct {
	name, addr string
	disk       *persist.MemFS
	blockDials context.CancelFunc
}

func startBreakableNodes(t *testing.T, addrs []string) (nodes []breakableNode) {
	for i, addr := range addrs {
		blocked, block := context.WithCancel(t.Context())
		b := breakableNode{name: fmt.Sprint("n", i+1), addr: addr, disk: persist.NewMemFS(), blockDials: block}
		n, err := node.Start(node.Config{
			Name: b.name, Addr: addr, Join: addrs, Expect: len(addrs),
			Data: t.TempDir(), FS: b.disk, Network: firewall{blocked: blocked},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Kill)
		go web.OfNode(n, slog.New(slog.DiscardHandler)).Serve(n.Web())
		nodes = append(nodes, b)
	}
	return nodes
}

// fillDisk takes the node's free space, and writes through the leader until its log has no room either.
func (b breakableNode) fillDisk(c *nodetest.Cluster, leader string) {
	b.disk.SetSpace(0)
	c.Await("a full disk", func() bool {
		c.Syncsh("eval", "-c", leader, `for _ = 1, 10 do kv:set("filler", ("x"):rep(100000)) end`)
		return strings.Contains(c.Syncsh("status", "-c", leader), "disk_full")
	})
}

// The follower in the region of the Python and TypeScript clients stops serving. Their calls, queries,
// watches and idle mirrors must all move to the distant quorum.
func TestClientsLeaveNearbyNode(t *testing.T) {
	clienttest.Require(t)
	t.Parallel()
	for name, fault := range map[string]func(near breakableNode, c *nodetest.Cluster, leader string){
		"full disk":      breakableNode.fillDisk,
		"can't dial out": func(near breakableNode, _ *nodetest.Cluster, _ string) { near.blockDials() },
	} {
		t.Run(name, func(t *testing.T) {
			c := nodetest.NewCluster(t, 0)
			dir, commands := clienttest.WriteClients(c, "nearby", "../../../../scripts/kv.lua")
			addrs := wiretest.Addrs(t, 3)
			nodes := startBreakableNodes(t, addrs)
			c.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", addrs[0])
			c.Syncsh("deploy", "kv", "-c", addrs[0])
			var status client.Status
			if err := json.Unmarshal([]byte(c.Syncsh("status", "--json", "--wait", "60s", "-c", addrs[0])), &status); err != nil {
				t.Fatal(err)
			}
			leader := slices.IndexFunc(nodes, func(b breakableNode) bool { return b.name == status.Leader })
			near := nodes[(leader+1)%3]
			target := near.addr + "," + distant(t, addrs[(leader+2)%3]) + "," + distant(t, addrs[leader])
			target = strings.ReplaceAll(target, "127.0.0.1", "localhost")

			var programs []*clienttest.Program
			for _, command := range commands {
				programs = append(programs, clienttest.StartProgram(c, dir, command, "SYNCSH_CONNECT="+target))
			}
			step := func(name string) {
				t.Helper()
				for _, p := range programs {
					p.SendLine(name)
				}
				for _, p := range programs {
					if got := p.ReadLine(); got != "ok" {
						t.Fatalf("%s: %s printed %q", name, p.Name, got)
					}
				}
			}
			step("subscribe")
			fault(near, c, addrs[leader])
			step("read")
			step("write") // only now, because a write would make the follower notice its fault
		})
	}
}
