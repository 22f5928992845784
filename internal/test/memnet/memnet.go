// Package memnet is a network in memory. Nothing in it blocks on the operating system, so whole
// nodes and their clients run on it in the virtual time of testing/synctest:
//
//	memnet.Test(t, func(t *testing.T) {
//		c := cluster.Start(t, 3, nil)
//		leader := c.Host(c.Leader())
//		memnet.Of(t).Drop(leader.Touches)
//		time.Sleep(time.Minute) // takes a fraction of a second
//	})
//
// It has what a node can observe of TCP, UDP and DNS: order, buffers, latency, bandwidth, loss and
// the backoff of retransmissions, and hosts on several networks. It has no congestion control, and
// never loses an acknowledgement.
//
// Virtual time advances only while every goroutine waits for a channel, a timer or a sync.Cond. So
// computing takes no time, and a test hangs if it polls without sleeping, or sleeps with a mutex that
// another goroutine needs. Go still schedules the goroutines, so no seed repeats a run exactly.
package memnet

import (
	"net/netip"
	"sync"
	"time"
)

// A Net connects hosts. It starts without latency or faults.
type Net struct {
	boot time.Time // the origin of the monotonic clocks

	// mu guards the network with all its hosts and connections.
	mu        sync.Mutex
	hosts     map[netip.Addr]*Host
	names     map[string][]*Host
	listeners map[place]*listener
	ports     map[place]*packetConn
	streams   map[*stream]bool // until they are aborted
	dialed    int

	drop        func(Packet) bool
	delay       func(Packet) time.Duration
	lookupDelay func(name string) time.Duration
	rate        int // see LimitRate
}

// A Packet is what a fault decides on.
type Packet struct {
	From, To *Host
	Conn     int  // the number of its TCP connection, counted from 1; 0 for UDP
	Reverse  bool // it travels towards the side that dialed
	Bytes    int  // of payload; at most SegmentBytes for TCP
}

func newNet() *Net {
	return &Net{
		boot:      time.Now().Add(-time.Hour),
		hosts:     map[netip.Addr]*Host{},
		names:     map[string][]*Host{},
		listeners: map[place]*listener{},
		ports:     map[place]*packetConn{},
		streams:   map[*stream]bool{},
	}
}

// Drop makes the network lose the packets that the function selects, or none if it is nil. Like the
// other faults' functions, it is never called concurrently, and must not use the network.
func (n *Net) Drop(selects func(Packet) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.drop = selects
}

// Delay sets how long each packet travels. Nil means no time.
func (n *Net) Delay(delay func(Packet) time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay = delay
}

// DelayLookups sets how long it takes to resolve a name. Nil means no time.
func (n *Net) DelayLookups(delay func(name string) time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lookupDelay = delay
}

// LimitRate limits each direction of each connection. 0 means no limit.
func (n *Net) LimitRate(bytesPerSecond int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rate = bytesPerSecond
}

// Reset breaks the connections whose dialer's packets the function selects. Both ends notice at once.
func (n *Net) Reset(selects func(Packet) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for s := range n.streams {
		p := s.packet
		if p.Reverse {
			p = p.opposite()
		}
		if selects(p) {
			s.abort()
		}
	}
}

// Dialed returns the number of the latest connection.
func (n *Net) Dialed() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dialed
}

// Name makes a name resolve to the addresses of the given hosts, except the hidden ones.
func (n *Net) Name(name string, hosts ...*Host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[name] = hosts
}

// route decides whether a packet arrives, and when. The caller holds mu.
func (n *Net) route(p Packet) (delay time.Duration, arrives bool) {
	if n.drop != nil && n.drop(p) {
		return 0, false
	}
	if n.delay != nil {
		delay = n.delay(p)
	}
	return delay, true
}

// opposite returns an empty packet of the same connection that travels the other way.
func (p Packet) opposite() Packet {
	return Packet{From: p.To, To: p.From, Conn: p.Conn, Reverse: !p.Reverse}
}
