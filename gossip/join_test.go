package gossip

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/memnet"
)

// Two groups of nodes don't know each other, as after a long partition. All nodes join through the
// same DNS name. The groups must merge once that name resolves to all their addresses.
func TestOneNameJoinsAll(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		network := memnet.Of(t)
		var hosts []*memnet.Host
		var peers []*peer
		for i, name := range []string{"n1", "n2", "n3", "n4"} {
			hosts = append(hosts, network.NewHost())
			firstOfGroup := hosts[i/2*2]
			peers = append(peers, startPeer(t, name, func(c *peerConfig) {
				c.Bind = hosts[i].Addr()
				c.Join = []string{firstOfGroup.Addr(), fmt.Sprint("all:", memnet.Port)}
			}))
		}
		see := func(count int) {
			t.Helper()
			for _, p := range peers {
				awaitPeer(t, p, "members", func() bool { return len(p.Members()) == count })
			}
		}
		see(2)
		network.Name("all", hosts...)
		see(4)
	})
}

func TestUnknownAddrs(t *testing.T) {
	const a, b, v6 = "192.0.2.1:1", "192.0.2.2:1", "[2001:db8::1]:1"
	addrs := []netip.AddrPort{netip.MustParseAddrPort(a), netip.MustParseAddrPort(b), netip.MustParseAddrPort(v6)}
	for _, c := range []struct {
		known map[string]bool
		alone bool
		want  []string
	}{
		{nil, false, []string{a, b, v6}},
		{map[string]bool{a: true}, true, []string{b, v6}},
		{map[string]bool{a: true}, false, []string{b}},
		{map[string]bool{a: true, b: true}, false, nil},
	} {
		if got := unknownAddrs(addrs, c.known, c.alone); !slices.Equal(got, c.want) {
			t.Errorf("known %v, alone %v: %v, want %v", c.known, c.alone, got, c.want)
		}
	}
}

// A node is seeking until its last join address has responded or failed.
func TestSeekingAwaitsEveryJoinAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		addrs := memnet.Addrs(t, 3)
		startPeer(t, "near", func(c *peerConfig) { c.Bind = addrs[0] })
		startPeer(t, "far", func(c *peerConfig) { c.Bind = addrs[1] })
		network := memnet.Of(t)
		network.Name("far", network.Host(addrs[1]))
		network.DelayLookups(func(string) time.Duration { return 10 * time.Second })
		p := startPeer(t, "new", withJoin(addrs[0], fmt.Sprint("far:", memnet.Port), addrs[2]))
		awaitPeer(t, p, "the near node", func() bool { return len(p.Members()) == 2 })
		if !p.Seeking() {
			t.Error("the node has stopped seeking before the far address responded")
		}
		awaitPeer(t, p, "the end of seeking", func() bool { return !p.Seeking() })
		if got := len(p.Members()); got != 3 {
			t.Errorf("the node knows %d members, want 3", got)
		}
	})
}

// The only join address is a round-robin balancer, and the nodes start in its order. So each reaches
// itself, and would do so at every retry if they kept that order.
func TestRoundRobinBalancer(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		addrs := memnet.Addrs(t, 3)
		balancer := memnet.Addrs(t, 1)[0]
		var turn atomic.Int64
		dial := func(ctx context.Context, addr string) (net.Conn, error) {
			if addr == balancer {
				addr = addrs[int(turn.Add(1)-1)%len(addrs)]
			}
			return memnet.Dialer(t)(ctx, addr)
		}
		var peers []*peer
		for i, addr := range addrs {
			peers = append(peers, startPeer(t, fmt.Sprint("n", i+1), func(c *peerConfig) {
				c.Bind = addr
				c.Join = []string{balancer}
				c.Dial = dial
			}))
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(3 * time.Minute) // some 30 retries each, so that luck plays no part
		for _, p := range peers {
			if got := len(p.Members()); got != 3 {
				t.Errorf("%s knows %d members, want 3", p.name, got)
			}
		}
	})
}
