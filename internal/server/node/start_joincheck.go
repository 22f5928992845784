package node

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/gossip"
	"github.com/syncsh/syncsh/internal/socket"
)

// Members keep contacting a dead member's address, so a cluster may find a node that was meant for another.
// A node that expects to bootstrap with others therefore joins only a cluster that has a member at one of its
// join addresses. Otherwise it waits: it can't bootstrap either, since it may be a replacement whose join
// addresses are down.

// strangerGrace is how long a node waits for that reason before it warns. A replacement often waits briefly for DNS.
const strangerGrace = 5 * time.Second

// A joinCheck tracks whether the join addresses lead to the cluster that gossip has found. It belongs to the loop.
type joinCheck struct {
	passed string // the cluster that they have led to
	failed string // the cluster that they have last failed to lead to

	isProbing   bool
	probedAt    time.Time
	failedSince time.Time
	hasWarned   bool
}

// checkJoin returns d, unless it asks to join a cluster to which no join address has led. It then
// returns the decision to wait, and has the join addresses probed.
func (l *loop) checkJoin(c *joinCheck, d gossip.Decision) gossip.Decision {
	needsCheck := d.Kind == gossip.Ask && l.cfg.Expect > 1 && !l.cfg.Observer
	if !needsCheck || c.passed == d.Cluster {
		l.hasMetStranger.Store(false)
		return d
	}
	if !c.isProbing && time.Since(c.probedAt) >= joinInterval {
		l.startJoinProbe(c, d.Cluster)
	}
	l.hasMetStranger.Store(c.failed == d.Cluster)
	if c.failed != d.Cluster {
		return gossip.Decision{Kind: gossip.Wait, Reason: "waiting for the join addresses to respond"}
	}
	reason := l.strangerReason("cluster " + d.Cluster)
	if !c.hasWarned && time.Since(c.failedSince) >= strangerGrace {
		c.hasWarned = true
		l.cfg.Advice.Warn(reason, "node", l.cfg.Name)
	}
	return gossip.Decision{Kind: gossip.Wait, Reason: reason}
}

func (l *loop) startJoinProbe(c *joinCheck, cluster string) {
	c.isProbing = true
	l.group.Go(func() {
		passed := l.joinAddrsAllow(cluster)
		l.inbox.do(func(*loop) {
			c.isProbing = false
			c.probedAt = time.Now()
			switch {
			case passed:
				c.passed = cluster
			case c.failed != cluster:
				c.failed = cluster
				c.failedSince = time.Now()
				c.hasWarned = false
			}
		})
	})
}

func (n *Node) strangerReason(cluster string) string {
	return fmt.Sprintf("%s has contacted this node, but has no running member at the addresses in %s; "+
		"to join it, list one there or remove %s; to bootstrap a new cluster, stop all its nodes, and start them without data and with a key of their own",
		cluster, n.cfg.Names.Join, n.cfg.Names.Expect)
}

// RefusesToJoin returns why the node doesn't join the cluster that has found it, or "". The text names
// neither the cluster nor an address, so anyone may see it.
func (n *Node) RefusesToJoin() string {
	if !n.hasMetStranger.Load() {
		return ""
	}
	return n.strangerReason("a cluster")
}

// joinAddrsAllow reports whether a member of the cluster responds at a join address, or the node lists no
// other node. Such a node has no way to find a cluster but to be found.
func (n *Node) joinAddrsAllow(cluster string) bool {
	ctx, cancel := context.WithTimeout(n.ctx, askTimeout)
	defer cancel()
	var foundMember, listsOthers atomic.Bool
	var probes sync.WaitGroup
	for _, joinAddr := range n.cfg.Join {
		if joinAddr == n.advertise {
			continue
		}
		probes.Go(func() {
			endpoints, _ := n.cfg.Network.Lookup(ctx, joinAddr) // gossip logs a failure
			var reachesSelf atomic.Bool
			var greetings sync.WaitGroup
			for _, endpoint := range endpoints {
				greetings.Go(func() {
					switch welcome := n.welcomeAt(ctx, endpoint.String()); {
					case welcome.Cluster == cluster:
						foundMember.Store(true)
						cancel()
					case welcome.NodeID == n.id:
						reachesSelf.Store(true)
					}
				})
			}
			greetings.Wait()
			if !reachesSelf.Load() || !n.namesOwnHost(joinAddr) {
				listsOthers.Store(true)
			}
		})
	}
	probes.Wait()
	return foundMember.Load() || !listsOthers.Load()
}

// namesOwnHost reports whether an address has one of the host's IP addresses, or the node's name as its host
// name. It is not enough that an address leads to this node: so does the DNS name or the load balancer of a
// new cluster, while its other nodes are starting.
func (n *Node) namesOwnHost(addr string) bool {
	host, _, _ := net.SplitHostPort(addr) // Config has checked it
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return host == "localhost" || host == n.cfg.Name || strings.HasPrefix(host, n.cfg.Name+".")
	}
	own, _ := n.cfg.Network.HostAddrs() // without them, the node waits
	return ip.IsLoopback() || slices.ContainsFunc(own, func(a socket.HostAddr) bool { return a.IP == ip })
}
