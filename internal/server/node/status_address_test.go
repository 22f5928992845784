package node

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

const doubtLogged = "other nodes may be unable to reach this one"

// expectDoubt checks that the node has logged a fault of its address once, and has it in its status.
func (s *site) expectDoubt(want string) {
	s.t.Helper()
	time.Sleep(4 * addrCheckInterval)
	status := s.nodeStatus()
	if status.AddrFault != want {
		s.t.Fatalf("%s reports %q, want %q", s.Name(), status.AddrFault, want)
	}
	if log := s.logs.String(); strings.Count(log, doubtLogged) != 1 || !strings.Contains(log, `why="`+want) {
		s.t.Errorf("%s should have logged %q once:\n%s", s.Name(), want, log)
	}
	if status.Cluster == "" && !strings.HasSuffix(status.Waits, "; "+want) {
		s.t.Errorf("%s waits because %q, want the suffix %q", s.Name(), status.Waits, want)
	}
	explains := func(a wire.Alarm) bool { return a.Name == wire.AlarmLeaderless && strings.HasSuffix(a.Text, "; "+want) }
	if status.Cluster != "" && status.Leader == "" && !slices.ContainsFunc(status.Alarms, explains) {
		s.t.Errorf("%s has the alarms %v, want leaderless with %q", s.Name(), status.Alarms, want)
	}
}

// expectNoDoubt checks that the node has never reported a fault of its address.
func (s *site) expectNoDoubt() {
	s.t.Helper()
	time.Sleep(3 * addrCheckInterval)
	if log := s.logs.String(); strings.Contains(log, doubtLogged) {
		s.t.Errorf("%s doubts its address:\n%s", s.Name(), log)
	}
}

// A new node has an address that the cluster can't reach. It says so, and joins once it has the advised option.
func TestNewNodeExplainsItsAddress(t *testing.T) {
	const (
		loopback = "the node advertises the loopback address 127.0.0.1, but 203.0.113.1:7400 is on another host; unless a tunnel leads here, set "
		vpn      = "the node advertises 10.8.0.1, but reaches 203.0.113.1:7400 from 203.0.113.2; if the other nodes are on that network, set "
		advised  = "203.0.113.2:7400"
	)
	for _, c := range []struct{ name, addr, advertise, finding, options string }{
		{"listens on loopback", "127.0.0.1:7400", "", loopback, "--addr"},
		{"advertises loopback", ":7400", "127.0.0.1:7400", loopback, "--advertise"},
		{"guesses the VPN", ":7400", "", vpn, "--advertise"},
		{"is given the VPN", "10.8.0.1:7400", "10.8.0.1:7400", vpn, "--addr and --advertise"},
	} {
		memnet.Run(t, c.name, func(t *testing.T) {
			n1, n2 := newSite(t, "n1", "203.0.113.1"), newSite(t, "n2", "203.0.113.2")
			n1.conf.Expect = 1
			runSites(n1)
			n2.host.AddHiddenAddr("10.8.0.1")
			n2.conf.Addr = c.addr
			n2.conf.Advertise = c.advertise
			n2.conf.Join = []string{n1.Addr()}
			n2.launch()
			n2.expectDoubt(c.finding + c.options + " to " + advised)

			if strings.Contains(c.options, "--addr") {
				n2.conf.Addr = advised
			}
			if strings.Contains(c.options, "--advertise") {
				n2.conf.Advertise = advised
			}
			runSites(n2)
			n2.expectNoDoubt()
			n1.expectNoDoubt()
		})
	}
}

// A sole voter is ready whatever it advertises. It doubts its address only when another node tries to join.
func TestSoleVoterExplainsItsAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n1, n2 := newSite(t, "n1", "203.0.113.1"), newSite(t, "n2", "203.0.113.2")
		n1.host.AddHiddenAddr("10.8.0.1")
		n1.conf.Expect = 1
		runSites(n1)
		n1.conf.Join = []string{"203.0.113.9:7400"} // a blank node would refuse to bootstrap beside it
		runSites(n1)
		n1.expectNoDoubt()
		n2.conf.Join = []string{"203.0.113.1:7400"}
		n2.launch()
		n1.expectDoubt("the node advertises 10.8.0.1, but reaches 203.0.113.2:7400 from 203.0.113.1; " +
			"if the other nodes are on that network, set --advertise to 203.0.113.1:7400")
	})
}

// A member's host loses its address. The node keeps running, and both remedies that it names work.
func TestAddressLeavesTheHost(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const gone = "this host no longer has the address 10.0.0.3 that the node advertises; restore it, or restart the node with another in --advertise"
		sites := threeSites(t, "10.0.0")
		runSites(sites...)
		n1, n3 := sites[0], sites[2]
		n3.host.AddAddr("10.0.0.30")
		n3.host.RemoveAddr("10.0.0.3")
		n3.expectDoubt(gone)
		if leader := n3.nodeStatus().Leader; leader != "" {
			t.Errorf("the node still follows %s", leader)
		}

		n3.host.AddAddr("10.0.0.3")
		n1.expectMembers("10.0.0.1:7400", "10.0.0.2:7400", "10.0.0.3:7400")
		if status := n3.nodeStatus(); status.AddrFault != "" || !status.Ready() {
			t.Errorf("with its address back, the node reports %q and %q", status.AddrFault, status.NotReady)
		}

		n3.host.RemoveAddr("10.0.0.3")
		n3.conf.Advertise = "10.0.0.30:7400"
		runSites(n3)
		n1.expectMembers("10.0.0.1:7400", "10.0.0.2:7400", "10.0.0.30:7400")
	})
}

// The nodes join through their public network, and advertise their private one. That works, so they
// say nothing, even when one restarts while the others are down.
func TestSecondNetworkIsNoFault(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		sites := threeSites(t, "203.0.113")
		for i, ip := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"} {
			sites[i].host.AddAddr(ip)
		}
		sites[0].conf.Advertise = "10.0.0.0/8"
		sites[0].launch()
		sites[0].expectNoDoubt() // it waits for the others on a network that was chosen
		runSites(sites...)
		sites[0].expectMembers("10.0.0.1:7400", "10.0.0.2:7400", "10.0.0.3:7400")
		for _, s := range sites {
			s.Kill()
			s.expectNoDoubt()
		}
		sites[1].launch()
		sites[1].expectNoDoubt()
	})
}

// The members are on different networks with a route between them, so one of them sends from another
// address than it advertises. The others connect to it all the same.
func TestReachedNodeHasNoDoubt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		sites := threeSites(t, "203.0.113")
		sites[2].host.AddAddr("10.0.0.3")
		runSites(sites...)
		sites[0].expectMembers("203.0.113.1:7400", "203.0.113.2:7400", "10.0.0.3:7400")
		sites[2].expectNoDoubt()
	})
}

// A node behind a NAT never has the address that it advertises, and nodes on one host may use any of its addresses.
func TestWaitingNodeHasNoDoubt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		natted := newSite(t, "n1", "10.0.0.1")
		natted.conf.Advertise = "203.0.113.1:7400"
		natted.conf.Join = []string{"203.0.113.2:7400"}
		natted.launch()
		natted.expectNoDoubt()

		local := newSite(t, "n2", "10.0.0.2")
		local.conf.Addr = "127.0.0.1:7400"
		local.conf.Join = []string{"127.0.0.1:7401", "10.0.0.2:7402"}
		local.launch()
		local.expectNoDoubt()
	})
}

// A member restarts with an address that nobody can reach, but its peers first connect at the former one.
// Neither those connections nor the log that they deliver show that the new address works.
func TestFormerAddressProvesNothing(t *testing.T) {
	const doubt = "the node advertises 198.51.100.1, but reaches 10.0.0.1:7400 from 10.0.0.3; " +
		"if the other nodes are on that network, set --advertise to 10.0.0.3:7400"
	memnet.Test(t, func(t *testing.T) {
		network := memnet.Of(t)
		sites := threeSites(t, "10.0.0")
		runSites(sites...)
		n1, n3 := sites[0], sites[2]
		n3.host.AddHiddenAddr("198.51.100.1")
		n3.conf.Advertise = "198.51.100.1:7400"
		n3.conf.Network = lateHost{n3.host, time.Now().Add(3 * time.Second)}
		n3.conf.Join = nil
		runSites(n3)
		n3.expectNoDoubt() // the cluster is healthy so far

		network.Reset(n3.host.Touches)
		n3.expectDoubt(doubt)

		n3.conf.Advertise = ""
		n3.launch()
		n3.expectDoubt(doubt)

		n3.conf.Advertise = "10.0.0.3:7400"
		runSites(n3)
		n1.expectMembers("10.0.0.1:7400", "10.0.0.2:7400", "10.0.0.3:7400")
	})
}

// lateHost is a host that opens no connection before a given time.
type lateHost struct {
	*memnet.Host
	from time.Time
}

func (h lateHost) Dial(ctx context.Context, endpoints []netip.AddrPort) (net.Conn, error) {
	if time.Now().Before(h.from) {
		return nil, syscall.ENETUNREACH
	}
	return h.Host.Dial(ctx, endpoints)
}
