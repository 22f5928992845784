package outage

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/memnet"
)

type packet = memnet.Packet

// A network has a region for each node's host, and any number of faults at once. The local host,
// where clients run by default, is close to all regions.
type network struct {
	net     *memnet.Net
	latency time.Duration  // one way, between two regions
	hosts   []*memnet.Host // where nodes may run; fixed once the first has started

	mu     sync.Mutex
	beside map[*memnet.Host]*memnet.Host // the node's host in the region of a client's
	rules  []*rule
}

// A rule delays the packets that it selects, or loses them if it has no lag.
type rule struct {
	selects func(packet) bool
	lag     time.Duration
}

func newNetwork(t *testing.T, latency time.Duration) *network {
	n := &network{net: memnet.Of(t), latency: latency, beside: map[*memnet.Host]*memnet.Host{}}
	n.net.Drop(n.loses)
	n.net.Delay(n.delay)
	return n
}

// hostBeside returns a new host for clients, in the region of a node's host.
func (n *network) hostBeside(node *memnet.Host) *memnet.Host {
	h := n.net.NewHost()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.beside[h] = node
	return h
}

func (n *network) add(r *rule) (remove func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rules = append(n.rules, r)
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.rules = slices.DeleteFunc(n.rules, func(other *rule) bool { return other == r })
	}
}

// drop loses the selected packets between nodes. Those of clients pass.
func (n *network) drop(selects func(packet) bool) (heal func()) {
	return n.add(&rule{selects: func(p packet) bool { return n.betweenNodes(p) && selects(p) }})
}

func (n *network) loses(p packet) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(n.rules, func(r *rule) bool { return r.lag == 0 && r.selects(p) })
}

func (n *network) delay(p packet) (total time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if from, to := n.region(p.From), n.region(p.To); from != nil && to != nil && from != to {
		total = n.latency
	}
	for _, r := range n.rules {
		if r.lag > 0 && r.selects(p) {
			total += r.lag
		}
	}
	return total
}

// region returns the node's host in the region of h, or nil if h has none. The caller holds mu.
func (n *network) region(h *memnet.Host) *memnet.Host {
	if slices.Contains(n.hosts, h) {
		return h
	}
	return n.beside[h]
}

func (n *network) betweenNodes(p packet) bool {
	return p.From != p.To && slices.Contains(n.hosts, p.From) && slices.Contains(n.hosts, p.To)
}

func all(packet) bool { return true }

func isLarge(p packet) bool { return p.Bytes > 1400 }

// fromDialer selects the TCP packets of the side that has dialed.
func fromDialer(p packet) bool { return p.Conn != 0 && !p.Reverse }

// crosses selects the packets between the given hosts and the others.
func crosses(side ...*memnet.Host) func(packet) bool {
	return func(p packet) bool { return slices.Contains(side, p.From) != slices.Contains(side, p.To) }
}
