//go:build linux

package chaos

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"
)

// clientEndpoint takes the place of a node index when one end of a connection is a client. The test
// can reset client connections, but it can't partition clients from nodes.
const clientEndpoint = -1

// A link is the route from one node to another. The reverse direction is a
// separate link.
type link struct{ from, to int }

// linkState is the condition of a link. The zero value forwards all traffic without
// delay.
type linkState struct {
	cut     bool
	reject  bool          // if the link is cut, close connections instead of stalling them
	tcpOnly bool          // cut only TCP: UDP packets still pass, so gossip keeps working
	lag     time.Duration // maximum random delay for each chunk of TCP data and each UDP packet
}

// links is the simulated network between the nodes. Each node advertises the address of a proxy
// (see the type nodeProxy), which forwards TCP connections and UDP packets to the node's real
// address. The kernel's socket tables show which node opened a connection.
//
// A link that is cut drops UDP packets. TCP data is not dropped but held back until the link is
// restored, as if the sender's kernel kept retransmitting. If one side closes a connection, the
// other side also learns of it only then.
type links struct {
	findOwner func(from, to netip.AddrPort) int // finds the node that opened a TCP connection
	geography geography

	mu      sync.Mutex
	changed *sync.Cond
	states  map[link]linkState
	paths   map[link]*path
	relays  map[*relay]bool
	proxies []*nodeProxy
	closed  bool
	running sync.WaitGroup
}

// nodeProxy is the proxy in front of a node.
type nodeProxy struct {
	node           int
	addr, nodeAddr netip.AddrPort
	tcp            net.Listener
	udp            *net.UDPConn
}

// relay is one TCP connection that a node's proxy forwards. It consists of the connection that the
// proxy accepted and the upstream connection from the proxy to the node.
type relay struct {
	from, to           int
	accepted, upstream net.Conn
	closed             bool // guarded by links.mu
}

func newLinks(g geography) *links {
	l := &links{geography: g, paths: map[link]*path{}, states: map[link]linkState{}, relays: map[*relay]bool{}}
	l.changed = sync.NewCond(&l.mu)
	return l
}

// add creates the proxy for the next node. The proxy listens on proxyAddr and forwards to nodeAddr.
func (l *links) add(proxyAddr, nodeAddr netip.AddrPort) error {
	tcp, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(proxyAddr))
	if err != nil {
		return err
	}
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(proxyAddr))
	if err != nil {
		tcp.Close()
		return err
	}
	proxy := &nodeProxy{node: len(l.proxies), addr: proxyAddr, nodeAddr: nodeAddr, tcp: tcp, udp: udp}
	l.proxies = append(l.proxies, proxy)
	return nil
}

// run starts forwarding traffic. Call it only after add has been called for every node.
func (l *links) run() {
	for _, proxy := range l.proxies {
		l.running.Go(func() { l.accept(proxy) })
		l.running.Go(func() { l.forwardPackets(proxy) })
	}
}

// close closes all forwarded connections and waits for the forwarding goroutines to exit.
func (l *links) close() {
	l.mu.Lock()
	l.closed = true
	for r := range l.relays {
		l.closeRelay(r)
	}
	l.mu.Unlock()
	for _, proxy := range l.proxies {
		proxy.tcp.Close()
		proxy.udp.Close()
	}
	l.running.Wait()
}

// set changes the state of the given links. If the new state rejects connections, it also resets
// the existing connections over those links.
func (l *links) set(s linkState, targets ...link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range targets {
		l.states[k] = s
		for r := range l.relays {
			if s.cut && s.reject && (link{r.from, r.to} == k || link{r.to, r.from} == k) {
				l.closeRelay(r)
			}
		}
	}
	l.changed.Broadcast()
}

// resetClients breaks about half of the clients' connections to a node.
func (l *links) resetClients(node int) (closed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for r := range l.relays {
		if r.from == clientEndpoint && r.to == node && rand.IntN(2) == 0 {
			l.closeRelay(r)
			closed++
		}
	}
	return closed
}

// closeRelay closes a forwarded connection. The caller must hold l.mu.
func (l *links) closeRelay(r *relay) {
	if r.closed {
		return
	}
	r.closed = true
	r.accepted.Close()
	r.upstream.Close()
	delete(l.relays, r)
	l.changed.Broadcast()
}

func (l *links) accept(proxy *nodeProxy) {
	for {
		accepted, err := proxy.tcp.Accept()
		if err != nil {
			return
		}
		l.running.Go(func() { l.relay(proxy, accepted) })
	}
}

// relay forwards a TCP connection that the proxy has accepted to the proxy's node. It copies data
// in both directions until one side closes the connection.
func (l *links) relay(proxy *nodeProxy, accepted net.Conn) {
	began := time.Now()
	from := l.findOwner(accepted.RemoteAddr().(*net.TCPAddr).AddrPort(), proxy.addr)
	// Simulate the round trip that the TCP handshake would take.
	time.Sleep(l.geography.roundTrip(link{from, proxy.node}) - time.Since(began))
	upstream, err := net.Dial("tcp", proxy.nodeAddr.String())
	if err != nil {
		accepted.Close()
		return
	}
	r := &relay{from: from, to: proxy.node, accepted: accepted, upstream: upstream}
	l.mu.Lock()
	there, back := l.states[link{from, proxy.node}], l.states[link{proxy.node, from}]
	l.relays[r] = true
	if l.closed || (there.cut && there.reject) || (back.cut && back.reject) {
		l.closeRelay(r)
	}
	l.mu.Unlock()
	l.running.Go(func() { l.pump(r, link{r.to, r.from}, upstream, accepted) })
	l.pump(r, link{r.from, r.to}, accepted, upstream)
}

// pump forwards one direction of a TCP connection, from src to dst.
func (l *links) pump(r *relay, k link, src, dst net.Conn) {
	p, capacity := l.path(k), 0
	if p.delay > 0 {
		capacity = segmentsMax
	}
	segments := make(chan segment, capacity)
	l.running.Go(func() { p.carry(src, segments) })
	for s := range segments {
		time.Sleep(time.Until(s.arrivalTime))
		if !l.awaitOpen(r, k) {
			// The connection is closed. Keep discarding its data, so that the goroutine that sends
			// on the segments channel can finish.
			continue
		}
		if _, err := dst.Write(s.data); err != nil || s.err != nil {
			l.mu.Lock()
			l.closeRelay(r)
			l.mu.Unlock()
		}
	}
}

// awaitOpen waits until link k lets data through. It returns false if the
// connection r is closed in the meantime.
func (l *links) awaitOpen(r *relay, k link) bool {
	l.mu.Lock()
	lag := l.states[k].lag
	l.mu.Unlock()
	if lag > 0 {
		time.Sleep(rand.N(lag))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.states[k].cut && !r.closed {
		l.changed.Wait()
	}
	return !r.closed
}

// forwardPackets forwards a node's incoming gossip packets. The forwarded packets have the proxy's
// source address, which is harmless because a node replies to the address given inside the packet.
func (l *links) forwardPackets(proxy *nodeProxy) {
	buf := make([]byte, 64<<10)
	for {
		n, from, err := proxy.udp.ReadFromUDPAddrPort(buf)
		if err != nil {
			l.mu.Lock()
			closed := l.closed
			l.mu.Unlock()
			if closed {
				return
			}
			continue // the error is an ICMP report about an earlier packet, so keep reading
		}
		k := link{clientEndpoint, proxy.node}
		for _, other := range l.proxies {
			if other.nodeAddr == from {
				k.from = other.node
			}
		}
		l.mu.Lock()
		s := l.states[k]
		l.mu.Unlock()
		if s.cut && !s.tcpOnly {
			continue
		}
		packet := append([]byte(nil), buf[:n]...)
		// The write error is ignored, because gossip tolerates lost packets.
		send := func() { proxy.udp.WriteToUDPAddrPort(packet, proxy.nodeAddr) }
		if delay := l.geography.roundTrip(k) / 2; s.lag > 0 || delay > 0 {
			time.AfterFunc(delay+rand.N(s.lag+1), send)
		} else {
			send()
		}
	}
}
