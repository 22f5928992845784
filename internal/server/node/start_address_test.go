package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/socket"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// A site is a host of the in-memory network with a loopback interface, and the node that runs there.
type site struct {
	*Node
	t    *testing.T
	host *memnet.Host
	conf Config
	logs *logLines // of the latest start
}

// newSite returns a site whose node will listen on all addresses.
func newSite(t *testing.T, name, ip string) *site {
	host := memnet.Of(t).Host(ip + ":7400")
	host.AddHiddenAddr("127.0.0.1")
	conf := Config{Name: name, Addr: ":7400", Data: t.TempDir(), Insecure: true, Network: host, Monotonic: host.Monotonic}
	return &site{t: t, host: host, conf: conf}
}

// threeSites returns sites that will bootstrap a cluster. The network is an IP address without its last part.
func threeSites(t *testing.T, network string) (sites []*site) {
	for i := 1; i <= 3; i++ {
		s := newSite(t, fmt.Sprint("n", i), fmt.Sprint(network, ".", i))
		s.conf.Expect = 3
		s.conf.Join = []string{network + ".1:7400", network + ".2:7400", network + ".3:7400"}
		sites = append(sites, s)
	}
	return sites
}

// try stops the site's node if it is running, and starts it.
func (s *site) try() (err error) {
	if s.Node != nil {
		if err := s.Stop(s.t.Context()); err != nil {
			return err
		}
	}
	s.logs = new(logLines)
	s.conf.Logger = slog.New(slog.NewTextHandler(s.logs, nil))
	if s.Node, err = Start(s.conf); err == nil {
		s.t.Cleanup(s.Kill)
	}
	return err
}

func (s *site) launch() {
	s.t.Helper()
	if err := s.try(); err != nil {
		s.t.Fatalf("starting %s: %v", s.conf.Name, err)
	}
}

// runSites starts the sites' nodes, and waits until they are ready.
func runSites(sites ...*site) {
	sites[0].t.Helper()
	for _, s := range sites {
		s.launch()
	}
	for _, s := range sites {
		await(s.t, s.Node)
	}
}

func (s *site) nodeStatus() *wire.NodeStatus {
	s.t.Helper()
	cl := dial(s.t, s.Node)
	defer cl.Close()
	status, err := cl.NodeStatus(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return status
}

// expectMembers checks that, once gossip has settled, the site's node sees live members at exactly these addresses.
func (s *site) expectMembers(addrs ...string) {
	s.t.Helper()
	time.Sleep(3 * addrCheckInterval)
	var got []string
	for _, m := range s.nodeStatus().Members {
		if !m.Alive || m.Disconnected {
			m.Addr += " (down)"
		}
		got = append(got, m.Addr)
	}
	if fmt.Sprint(got) != fmt.Sprint(addrs) {
		s.t.Fatalf("%s sees members at %v, want %v", s.conf.Name, got, addrs)
	}
}

// A VPN appears on a member's host, with an address that a new node would prefer. The member keeps
// its address until it is given another, or its host loses it.
func TestMemberKeepsItsAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		sites := threeSites(t, "203.0.113")
		runSites(sites...)
		n1, n3 := sites[0], sites[2]
		n3.host.AddHiddenAddr("10.8.0.1")
		runSites(n3)
		n1.expectMembers("203.0.113.1:7400", "203.0.113.2:7400", "203.0.113.3:7400")
		n3.expectNoDoubt()

		n3.conf.Addr = ":7401"
		runSites(n3)
		n1.expectMembers("203.0.113.1:7400", "203.0.113.2:7400", "203.0.113.3:7401")

		n3.host.AddAddr("203.0.113.30")
		n3.conf.Advertise = "203.0.113.30:7401"
		runSites(n3)
		n1.expectMembers("203.0.113.1:7400", "203.0.113.2:7400", "203.0.113.30:7401")

		n3.host.RemoveAddr("203.0.113.30")
		n3.host.RemoveAddr("10.8.0.1")
		n3.conf.Advertise = ""
		runSites(n3)
		n1.expectMembers("203.0.113.1:7400", "203.0.113.2:7400", "203.0.113.3:7401")
	})
}

// A node's log doesn't show that its address works if it has no other member, if the node has written
// it all by itself, or if the address is a loopback one.
func TestUnprovenAddressIsNotKept(t *testing.T) {
	memnet.Run(t, "sole member", func(t *testing.T) {
		s := newSite(t, "n1", "203.0.113.1")
		s.conf.Expect = 1
		runSites(s)
		s.host.AddAddr("10.0.0.1")
		runSites(s)
		s.expectMembers("10.0.0.1:7400")
	})
	memnet.Run(t, "first entry", func(t *testing.T) {
		s := newSite(t, "n1", "203.0.113.1")
		n := &Node{id: 1, cfg: s.conf}
		if err := errors.Join(n.cfg.complete(), n.loadDir()); err != nil {
			t.Fatal(err)
		}
		voters := []raft.Member{{ID: 1, Role: raft.Voter, Name: "n1", Addr: "203.0.113.1:7400"}, {ID: 2, Role: raft.Voter, Name: "n2", Addr: "10.0.0.2:7400"}}
		if err := errors.Join(n.store.Found(n.recovered, raft.Configuration{Members: voters}), n.belong(strings.Repeat("a", 32)), n.dir.Close()); err != nil {
			t.Fatal(err)
		}
		s.host.AddAddr("10.0.0.1")
		s.launch()
		if got := s.Addr(); got != "10.0.0.1:7400" {
			t.Errorf("the node advertises %s, want its private address", got)
		}
	})
	memnet.Run(t, "loopback", func(t *testing.T) {
		n1, n2 := newSite(t, "n1", "10.0.0.1"), newSite(t, "n2", "10.0.0.1")
		n1.conf.Addr = "127.0.0.1:7400"
		n1.conf.Expect = 1
		n2.conf.Addr = "127.0.0.1:7401"
		n2.conf.Join = []string{n1.conf.Addr}
		runSites(n1, n2)
		n2.conf.Addr = ":7401"
		runSites(n2)
		n1.expectMembers("127.0.0.1:7400", "10.0.0.1:7401")
	})
}

// Hosts with a VPN each share one setting, which selects the network that connects them.
func TestAdvertiseSubnet(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		sites := threeSites(t, "203.0.113")
		for _, s := range sites {
			s.host.AddHiddenAddr("10.8.0.1")
			s.conf.Advertise = "203.0.113.0/24"
		}
		sites[1].conf.Addr = "203.0.113.2:7400"
		runSites(sites...)
		sites[0].expectMembers("203.0.113.1:7400", "203.0.113.2:7400", "203.0.113.3:7400")

		// A member restarts although its host has gained a floating address in the subnet.
		sites[2].host.AddAddr("203.0.113.100")
		runSites(sites[2])
		sites[0].expectMembers("203.0.113.1:7400", "203.0.113.2:7400", "203.0.113.3:7400")
	})
}

func TestSubnetMustSelectOneAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newSite(t, "n1", "10.0.0.1")
		s.host.AddAddr("10.8.0.1")
		s.conf.Data = filepath.Join(s.conf.Data, "new")
		for _, c := range []struct{ addr, advertise, want string }{
			{":7400", "192.168.0.0/16", "--advertise 192.168.0.0/16: this host has no address in that subnet; it has 10.0.0.1 (eth0), 127.0.0.1 (eth1), 10.8.0.1 (eth2)"},
			{":7400", "10.0.0.0/8", "has 2 addresses in that subnet, so choose a smaller one; it has 10.0.0.1 (eth0), 10.8.0.1 (eth2), 127.0.0.1 (eth1)"},
			{"127.0.0.1:7400", "10.0.0.0/16", "the node listens only on 127.0.0.1, outside that subnet; set --addr to :7400"},
			{":7400", "10.0.0.0/8:7400", "a subnet without a port"},
			{":7400", "10.0.0.0/33", "a subnet without a port"},
		} {
			s.conf.Addr = c.addr
			s.conf.Advertise = c.advertise
			if err := s.try(); !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("listening on %s, advertising %s: got %v, want %q", c.addr, c.advertise, err, c.want)
			}
		}
		if _, err := os.Stat(s.conf.Data); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("a start that was refused has written: %v", err)
		}
		s.conf.Advertise = "10.0.0.0/16"
		s.launch()
		if got := s.Addr(); got != "10.0.0.1:7400" {
			t.Errorf("with a smaller subnet, the node advertises %s", got)
		}
	})
}

// Each host's name resolves to an IPv6 address first, but its node listens only on IPv4.
func TestDualStackNames(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		sites := threeSites(t, "10.0.0")
		for i, s := range sites {
			ip := fmt.Sprint("10.0.0.", i+1)
			s.host.RemoveAddr(ip)
			s.host.AddAddr(fmt.Sprint("2001:db8::", i+1))
			s.host.AddAddr(ip)
			memnet.Of(t).Name(s.conf.Name, s.host)
			s.conf.Addr = ip + ":7400"
			s.conf.Advertise = s.conf.Name + ":7400"
		}
		runSites(sites...)
		sites[0].expectMembers("n1:7400", "n2:7400", "n3:7400")
		for _, m := range sites[0].gossip.Members() {
			if !strings.HasPrefix(m.Host(), "10.0.0.") {
				t.Errorf("%s gossips at %s, where it doesn't listen", m.Name, m.Host())
			}
		}
	})
}

// The leader has listed a new node at a loopback address. When that node is corrected, it responds
// at the listed address itself, which doesn't mean that its name is taken.
func TestCorrectedNodeStarts(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n1, n2 := newSite(t, "n1", "10.0.0.1"), newSite(t, "n2", "10.0.0.2")
		n1.conf.Expect = 1
		runSites(n1)
		n2.conf.Addr = "127.0.0.1:7400"
		n2.conf.Join = []string{"10.0.0.1:7400"}
		n2.launch()
		n1.expectMembers("10.0.0.1:7400", "127.0.0.1:7400 (down)")
		n2.conf.Addr = ":7400"
		runSites(n2)
		n1.expectMembers("10.0.0.1:7400", "10.0.0.2:7400")
	})
}

// The first node of a new cluster gets the address of another cluster's dead member. With one key for
// both, the new cluster waits. With separate keys, it bootstraps.
func TestOwnKeyKeepsClustersApart(t *testing.T) {
	for name, shared := range map[string]bool{"separate keys": false, "one key": true} {
		memnet.Run(t, name, func(t *testing.T) {
			shopKey := keyFile(t, "", secure.NewKey())
			blogKey := keyFile(t, "", secure.NewKey())
			if shared {
				blogKey = shopKey
			}
			shop := threeSites(t, "10.0.0")
			for _, s := range shop {
				s.conf.KeyFile = shopKey
				s.conf.Insecure = false
			}
			runSites(shop...)
			shop[2].Kill()

			var blog []*site
			for i := 3; i <= 5; i++ {
				s := newSite(t, fmt.Sprint("blog", i), fmt.Sprint("10.0.0.", i))
				s.conf.KeyFile = blogKey
				s.conf.Insecure = false
				s.conf.Expect = 3
				s.conf.Join = []string{"10.0.0.3:7400", "10.0.0.4:7400", "10.0.0.5:7400"}
				s.launch()
				blog = append(blog, s)
				time.Sleep(8 * time.Second)
			}
			for _, s := range blog {
				if shared {
					awaitReason(t, s.Node, strangerWords)
				} else {
					await(t, s.Node)
				}
				if s.Cluster() == shop[0].Cluster() {
					t.Errorf("%s has joined the other cluster", s.Name())
				}
			}
		})
	}
}

// downHost is a host whose interface with one address is down. Linux still routes that address to the host itself.
type downHost struct {
	*memnet.Host
	down netip.Addr
}

func (h downHost) HostAddrs() ([]socket.HostAddr, error) {
	addrs, err := h.Host.HostAddrs()
	return slices.DeleteFunc(addrs, func(a socket.HostAddr) bool { return a.IP == h.down }), err
}

func TestAddressOfDownInterfaceIsNotKept(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		sites := threeSites(t, "10.0.0")
		runSites(sites...)
		n3 := sites[2]
		n3.host.AddAddr("203.0.113.3")
		n3.conf.Network = downHost{n3.host, netip.MustParseAddr("10.0.0.3")}
		runSites(n3)
		sites[0].expectMembers("10.0.0.1:7400", "10.0.0.2:7400", "203.0.113.3:7400")
	})
}
