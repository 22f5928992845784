package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// startOn starts a node on a host of the in-memory network.
func startOn(t *testing.T, host *memnet.Host, cfg node.Config) *node.Node {
	t.Helper()
	cfg.Network = host
	cfg.Monotonic = host.Monotonic
	cfg.Insecure = true
	n, err := node.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Kill)
	return n
}

func expectCheck(t *testing.T, checks []Check, want Check) {
	t.Helper()
	if !slices.Contains(checks, want) {
		t.Errorf("no %+v in %+v", want, checks)
	}
}

// A node on loopback tries to join another host. Doctor gives the reason on either host.
func TestNodeOnLoopback(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		first, second := memnet.Of(t).Host("10.0.0.1:7400"), memnet.Of(t).Host("10.0.0.2:7400")
		second.AddHiddenAddr("127.0.0.1")
		<-startOn(t, first, node.Config{Name: "n1", Addr: ":7400", Expect: 1}).Ready()
		startOn(t, second, node.Config{Name: "n2", Addr: "127.0.0.1:7400", Join: []string{"10.0.0.1:7400"}})
		time.Sleep(10 * time.Second)

		conf := client.Config{Addrs: []string{"127.0.0.1:7400"}, Timeout: time.Second, Dial: second.Connect}
		checks := cluster(t.Context(), Options{Client: conf})
		expectCheck(t, checks, Check{"advertise", "n2", Warn, "the node advertises the loopback address 127.0.0.1, but 10.0.0.1:7400 is on another host",
			"unless a tunnel leads here, set --addr to 10.0.0.2:7400"})
		if text := checks[0].Text(); checks[0].Status != Fail || strings.Contains(text, "loopback") {
			t.Errorf("the first check should fail, without repeating the reason: %s", text)
		}

		conf = client.Config{Addrs: []string{"10.0.0.1:7400"}, Timeout: time.Second, Dial: first.Connect}
		s := statusOf(t, conf)
		if advice := unreachableAdvice(s.Nodes[1], s.Nodes); !strings.Contains(advice, "it advertises a loopback address") {
			t.Errorf("the advice for %+v is %q", s.Nodes[1], advice)
		}
	})
}

// A node whose host has lost the advertised address may be ready, and then has no alarm.
func TestAddressHasLeftTheHost(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		host := memnet.Of(t).Host("10.0.0.1:7400")
		host.AddHiddenAddr("127.0.0.1")
		<-startOn(t, host, node.Config{Name: "n1", Addr: ":7400", Expect: 1}).Ready()
		conf := client.Config{Addrs: []string{"127.0.0.1:7400"}, Timeout: time.Second, Dial: host.Connect}
		time.Sleep(20 * time.Second)
		if checks := addresses(t.Context(), conf, statusOf(t, conf)); len(checks) != 1 || checks[0].Status != OK {
			t.Errorf("a healthy node gets %+v", checks)
		}
		host.RemoveAddr("10.0.0.1")
		time.Sleep(20 * time.Second)
		expectCheck(t, addresses(t.Context(), conf, statusOf(t, conf)), Check{"advertise", "n1", Warn,
			"this host no longer has the address 10.0.0.1 that the node advertises", "restore it, or restart the node with another in --advertise"})
	})
}

// The cluster is at --connect, and the node that it can't reach at --addr.
func TestLocalNodeGivesItsReason(t *testing.T) {
	status, err := wire.EncodeNodeStatus(&wire.NodeStatus{Name: "n2", AddrFault: "finding; remedy"})
	if err != nil {
		t.Fatal(err)
	}
	local := &wiretest.Node{Handle: func(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
		values := codec.AppendBytes(codec.AppendArrayLen(nil, 1), status)
		return wire.AppendReply(b, r.ID, command.AppendOK(nil, 0, values))
	}}
	addr, err := local.Start()
	if err != nil {
		t.Fatal(err)
	}
	defer local.Stop()
	o := Options{Addr: addr, Client: client.Config{Timeout: wiretest.Patience}}
	expectCheck(t, outsider(t.Context(), o, &client.Status{Cluster: "c1"}), Check{"advertise", "n2", Warn, "finding", "remedy"})
}

func statusOf(t *testing.T, conf client.Config) *client.Status {
	t.Helper()
	c, err := client.Dial(t.Context(), conf)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s, err := c.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}
