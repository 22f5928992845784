package outage

import (
	"math/rand/v2"
	"time"

	"github.com/syncsh/syncsh/internal/test/memnet"
)

// An outage is one fault in effect. Several may overlap.
type outage struct {
	*network
	rng     *rand.Rand
	members []*memnet.Host          // the target's host comes first
	disk    *disk                   // the target's
	crash   func() (restart func()) // kills the target

	// repair ends the fault. Injecting the fault sets it.
	repair func()
}

// host returns the target's host for 0, and another one for each further number.
func (o *outage) host(i int) *memnet.Host { return o.members[i] }

// minority returns the most hosts that the cluster can do without, starting with the target's.
func (o *outage) minority() []*memnet.Host { return o.members[:len(o.members)/2] }

func (o *outage) drop(selects func(packet) bool) { o.repair = o.network.drop(selects) }

func (o *outage) kill()     { o.repair = o.crash() }
func (o *outage) fillDisk() { o.repair = o.disk.fill() }
func (o *outage) slowDisk() {
	o.repair = o.disk.slowDown(pick(o.rng, 100*time.Millisecond, 2*time.Second))
}

func (o *outage) freeze() {
	o.host(0).Freeze()
	o.repair = o.host(0).Thaw
}

// unplug cuts the target off from its clients too.
func (o *outage) unplug() { o.repair = o.add(&rule{selects: o.host(0).Touches}) }

func (o *outage) isolate()    { o.drop(o.host(0).Touches) }
func (o *outage) isolateAll() { o.drop(all) }
func (o *outage) split()      { o.drop(crosses(o.minority()...)) }

func (o *outage) slowDown() {
	o.repair = o.add(&rule{lag: 200 * time.Millisecond, selects: func(p packet) bool { return o.betweenNodes(p) && o.host(0).Touches(p) }})
}

func (o *outage) cutOneWay() {
	o.drop(func(p packet) bool { return p.From == o.host(0) && p.To == o.host(1) })
}

func (o *outage) cutBothWays() {
	o.drop(func(p packet) bool { return o.host(0).Touches(p) && o.host(1).Touches(p) })
}

func (o *outage) deafen() {
	o.drop(func(p packet) bool { return p.To == o.host(0) })
}

// blockTCP is a firewall in front of the target's port that lets only UDP in.
func (o *outage) blockTCP() {
	o.drop(func(p packet) bool { return p.To == o.host(0) && fromDialer(p) })
}

// blockDials is a firewall that stops the target's own connections to other nodes. Theirs still work.
func (o *outage) blockDials() {
	o.drop(func(p packet) bool { return p.From == o.host(0) && fromDialer(p) })
}

// stall loses the selected packets of the connections that are open now. New connections work.
func (o *outage) stall(selects func(packet) bool) {
	open := o.net.Dialed()
	o.drop(func(p packet) bool { return p.Conn != 0 && p.Conn <= open && selects(p) })
}

// stallConnection stalls one direction of one of the four connections between two nodes.
func (o *outage) stallConnection() {
	chosen := o.rng.IntN(4)
	order := map[int]int{} // in which the connections were first seen
	o.stall(func(p packet) bool {
		if p.From != o.host(0) || p.To != o.host(1) {
			return false
		}
		if _, seen := order[p.Conn]; !seen {
			order[p.Conn] = len(order)
		}
		return order[p.Conn] == chosen
	})
}

// stallReplication stalls the connections that carry the leader's entries, while heartbeats pass.
func (o *outage) stallReplication() {
	o.stall(func(p packet) bool { return p.From == o.host(0) && isLarge(p) })
}

func (o *outage) stallAll() { o.stall(all) }

func (o *outage) dropLarge() {
	o.drop(func(p packet) bool { return o.host(0).Touches(p) && isLarge(p) })
}

// dropLargeOfSite lets the leader's neighbour receive its entries, so it may be elected and stall too.
func (o *outage) dropLargeOfSite() {
	leavesSite := crosses(o.minority()...)
	o.drop(func(p packet) bool { return leavesSite(p) && isLarge(p) })
}

func (o *outage) dropAllLarge() { o.drop(isLarge) }

// delayLookups also breaks the connections between the nodes, which would otherwise look up no name.
func delayLookups(delay time.Duration) func(*outage) {
	return func(o *outage) {
		o.net.DelayLookups(func(string) time.Duration { return delay })
		o.net.Reset(o.betweenNodes)
		o.repair = func() { o.net.DelayLookups(nil) }
	}
}
