//go:build linux

package chaos

import (
	"net"
	"sync"
	"time"
)

const (
	// segmentBytes is how many bytes one TCP connection may send over a simulated link before
	// another connection gets a turn.
	segmentBytes = 16 << 10
	// queueTimeMax limits the data queued on a simulated link. Senders block once the queue would
	// take longer than this to transmit.
	queueTimeMax = 50 * time.Millisecond
	// segmentsMax limits how many chunks of data (segments) one connection may have in transit.
	segmentsMax = 4096
)

// geography describes the fixed latency and bandwidth of a network. The zero
// value is plain loopback.
type geography struct {
	// roundTrips holds three round-trip times: between nodes 1 and 2, 1 and 3, and 2 and 3. Node 4
	// is in the same region as node 1, and node 5 in the same region as node 2. If the slice has
	// only one element, that time applies to every pair of nodes.
	roundTrips      []time.Duration
	clientRoundTrip time.Duration // round-trip time between a client and any node's proxy
	mbit            float64       // Mbit/s per link and direction; 0 means no limit
}

// threeRegionRoundTrips holds the round-trip times for three regions, two of which are close to
// each other while the third is far from both.
var threeRegionRoundTrips = []time.Duration{10 * time.Millisecond, 140 * time.Millisecond, 250 * time.Millisecond}

func (g geography) roundTrip(k link) time.Duration {
	switch {
	case k.from == clientEndpoint || k.to == clientEndpoint:
		return g.clientRoundTrip
	case len(g.roundTrips) == 0 || k.from == k.to:
		return 0
	case len(g.roundTrips) == 1:
		return g.roundTrips[0]
	case k.from%3 == k.to%3:
		return 0
	}
	return g.roundTrips[k.from%3+k.to%3-1]
}

// path is one direction of a simulated link. All connections over it share its bandwidth and its
// queue.
type path struct {
	delay time.Duration
	mbit  float64

	mu     sync.Mutex
	idleAt time.Time // the time at which all queued bytes will have been sent
	bytes  int
}

// path returns the path that simulates the delay and bandwidth of link k, creating it on first use.
func (l *links) path(k link) *path {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.paths[k] == nil {
		l.paths[k] = &path{delay: l.geography.roundTrip(k) / 2, mbit: l.geography.mbit}
	}
	return l.paths[k]
}

// bytesSent returns the total number of bytes that have been sent over TCP between the nodes.
func (l *links) bytesSent() (bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for k, p := range l.paths {
		if k.from != clientEndpoint && k.to != clientEndpoint {
			p.mu.Lock()
			bytes += p.bytes
			p.mu.Unlock()
		}
	}
	return bytes
}

// enqueue queues n bytes and returns the time at which they will have been
// sent.
func (p *path) enqueue(n int) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); p.idleAt.Before(now) {
		p.idleAt = now
	}
	p.bytes += n
	if p.mbit > 0 {
		p.idleAt = p.idleAt.Add(time.Duration(float64(n) * 8e3 / p.mbit))
	}
	return p.idleAt
}

// segment is a chunk of a connection's data in transit. A segment with err set marks the end of the
// connection.
type segment struct {
	data        []byte
	err         error
	arrivalTime time.Time
}

// carry reads from the connection src until a read fails, no faster than the path's bandwidth
// allows. It sends each chunk of data to the segments channel, marked with the time at which the
// chunk should arrive.
func (p *path) carry(src net.Conn, segments chan<- segment) {
	defer close(segments)
	buf := make([]byte, segmentBytes)
	if p.mbit == 0 {
		buf = make([]byte, 4*segmentBytes)
	}
	for {
		n, err := src.Read(buf)
		sentAt := p.enqueue(n)
		segments <- segment{append([]byte(nil), buf[:n]...), err, sentAt.Add(p.delay)}
		if err != nil {
			return
		}
		time.Sleep(time.Until(sentAt) - queueTimeMax)
	}
}
