package gossip

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/raft"
)

var oldCluster = strings.Repeat("c", 32)

// oldMember returns the running member nID of a cluster whose members are n1 to nSIZE.
func oldMember(id, size raft.ID) Member {
	m := newMember(id, 3)
	m.Meta.Cluster, m.Meta.HasData = oldCluster, true
	for id := range size {
		m.Meta.Seats = m.Meta.Seats.Union(newMember(id+1, 3).seat())
	}
	return m
}

func dead(m Member) Member {
	m.Alive = false
	return m
}

// A newcomer is a running node without a log.
type newcomer struct {
	Member
	boot *Bootstrap
	last Decision
}

// restart returns a new node with the name and address of nID.
func restart(id raft.ID) *newcomer {
	m := newMember(id, 3)
	m.Meta.ID += 100
	return &newcomer{Member: m, boot: NewBootstrap(BootstrapState{})}
}

// meet lets the nodes decide until nothing changes. They see each other and the given members.
func meet(nodes []*newcomer, members ...Member) {
	for range 3 * len(nodes) {
		for _, n := range nodes {
			seen := slices.Clone(members)
			for _, o := range nodes {
				seen = append(seen, o.Member)
			}
			n.last = settle(n.boot, &n.Member, seen)
		}
	}
}

func requireDecision(t *testing.T, nodes []*newcomer, kind DecisionKind, words string) {
	t.Helper()
	for _, n := range nodes {
		if n.last.Kind != kind || !strings.Contains(n.last.Reason, words) || n.last.Cluster != nodes[0].last.Cluster {
			t.Fatalf("%s: got %+v, want kind %d with %q", n.Name, n.last, kind, words)
		}
	}
}

// Three members restart one after another. The new nodes wait while the last old one runs, and
// while it is only unreachable. They bootstrap once it has restarted too.
func TestRestartedMembersBootstrap(t *testing.T) {
	nodes := []*newcomer{restart(1), restart(2)}
	meet(nodes, oldMember(3, 3))
	requireDecision(t, nodes, Ask, "has no leader to admit this node; start its other voters, or")
	meet(nodes, dead(oldMember(3, 3)))
	requireDecision(t, nodes, Wait, "stop all of n1 n2 and then start them again")
	nodes = append(nodes, restart(3))
	meet(nodes)
	requireDecision(t, nodes, Found, "")
	if nodes[0].last.Cluster == oldCluster {
		t.Error("the new cluster has the ID of the old one")
	}
}

// The nodes that have the old seats bootstrap, even if another node has a lower ID.
func TestRestartedMembersComeFirst(t *testing.T) {
	extra := &newcomer{Member: newMember(9, 3), boot: NewBootstrap(BootstrapState{})}
	nodes := []*newcomer{restart(1), restart(2), restart(3), extra}
	meet(nodes[:1], oldMember(3, 3))
	meet(nodes)
	requireDecision(t, nodes[:3], Found, "")
	requireDecision(t, nodes[3:], Wait, "waiting for n1 n2 n3 to bootstrap")
}

// One of three new nodes has met a member, from which a partition then separates them. They must
// not bootstrap, since the cluster may be running.
func TestNoBootstrapBehindPartition(t *testing.T) {
	moved := restart(1)
	moved.Meta.Addr = "elsewhere:7400"
	renamed := restart(1)
	renamed.Name = "other"
	for name, c := range map[string]struct {
		met   Member
		nodes []*newcomer
	}{
		"other nodes":           {oldMember(3, 3), []*newcomer{restart(4), restart(5), restart(6)}},
		"a member is left":      {oldMember(3, 3), []*newcomer{restart(2), restart(3), restart(4)}},
		"another address":       {oldMember(3, 3), []*newcomer{moved, restart(2), restart(3)}},
		"another name":          {oldMember(3, 3), []*newcomer{renamed, restart(2), restart(3)}},
		"the cluster has grown": {oldMember(3, 5), []*newcomer{restart(1), restart(2), restart(3)}},
	} {
		t.Run(name, func(t *testing.T) {
			meet(c.nodes[:1], c.met)
			meet(c.nodes)
			requireDecision(t, c.nodes, Wait, "cluster "+oldCluster+" has no running member")

			// The others still know of the cluster after the node that met it has restarted.
			c.nodes[0].boot, c.nodes[0].Meta.Seats, c.nodes[0].Meta.Heard = NewBootstrap(BootstrapState{}), "", ""
			meet(c.nodes)
			requireDecision(t, c.nodes, Wait, "has no running member")
		})
	}
}

// A node restarts without its data while the others await its promise. They start over with the new
// node, but not with another one, since the old node may have bootstrapped their set.
func TestFounderRestarts(t *testing.T) {
	nodes := []*newcomer{restart(1), restart(2)}
	third := restart(3)
	third.Meta.ID++
	settle(third.boot, &third.Member, []Member{nodes[0].Member, nodes[1].Member})
	meet(nodes, third.Member)
	requireDecision(t, nodes, Wait, "waiting for n3 to agree")

	meet(nodes, restart(3).Member)
	others := append(slices.Clone(nodes), restart(4))
	meet(others)
	requireDecision(t, others, Wait, "has no running member")

	nodes = append(nodes, restart(3))
	meet(nodes)
	requireDecision(t, nodes, Found, "")
}

// A set that has reached its limit still has more seats than any founding set can fill.
func TestSeatsAreBounded(t *testing.T) {
	var seats Seats
	for i := range 200 {
		seats = seats.Union(Seat(fmt.Sprint(i), "x:1"))
	}
	if n := len(seats.digests()); n != seatsMax || n <= ExpectMax {
		t.Errorf("%d seats", n)
	}
}
