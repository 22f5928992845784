//go:build linux

package chaos

import (
	"net"
	"sync"
	"time"
)

const (
	// segmentBytes is how many bytes a stream sends on a path before another stream
	// gets a turn.
	segmentBytes = 16 << 10
	// queueTime is how much traffic a path buffers before it blocks its senders.
	queueTime = 50 * time.Millisecond
	// segmentsMax limits the segments that one stream has in flight.
	segmentsMax = 4096
)

// geography describes the fixed latency and bandwidth of a network. The zero
// value is plain loopback.
type geography struct {
	// roundTrips holds the round-trip times between nodes 1 and 2, 1 and 3, and 2 and 3. A
	// single value applies to all pairs. Further nodes share the regions of the first three.
	roundTrips []time.Duration
	clients    time.Duration // round-trip time between a client and a front
	mbit       float64       // Mbit/s per link and direction; 0 means no limit
}

// threeRegions has two regions close to each other and one far from both.
var threeRegions = []time.Duration{10 * time.Millisecond, 140 * time.Millisecond, 250 * time.Millisecond}

func (g geography) roundTrip(k link) time.Duration {
	switch {
	case k.from == outside || k.to == outside:
		return g.clients
	case len(g.roundTrips) == 0 || k.from == k.to:
		return 0
	case len(g.roundTrips) == 1:
		return g.roundTrips[0]
	case k.from%3 == k.to%3:
		return 0
	}
	return g.roundTrips[k.from%3+k.to%3-1]
}

// path is one direction of a link. All its streams share its bandwidth and its queue.
type path struct {
	delay time.Duration
	mbit  float64

	mu    sync.Mutex
	free  time.Time // when all queued bytes will have been sent
	bytes int
}

// path returns the path of a link.
func (l *links) path(k link) *path {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.paths[k] == nil {
		l.paths[k] = &path{delay: l.geography.roundTrip(k) / 2, mbit: l.geography.mbit}
	}
	return l.paths[k]
}

// sent returns the number of bytes that the streams between nodes have carried.
func (l *links) sent() (bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for k, p := range l.paths {
		if k.from != outside && k.to != outside {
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
	if now := time.Now(); p.free.Before(now) {
		p.free = now
	}
	if p.bytes += n; p.mbit > 0 {
		p.free = p.free.Add(time.Duration(float64(n) * 8e3 / p.mbit))
	}
	return p.free
}

// segment is a piece of a stream in transit. If err is set, it is the last one.
type segment struct {
	data    []byte
	err     error
	arrives time.Time
}

// carry reads a stream to its end, as fast as the path's bandwidth allows.
func (p *path) carry(src net.Conn, segments chan<- segment) {
	defer close(segments)
	buf := make([]byte, segmentBytes)
	if p.mbit == 0 {
		buf = make([]byte, 4*segmentBytes)
	}
	for {
		n, err := src.Read(buf)
		left := p.enqueue(n)
		segments <- segment{append([]byte(nil), buf[:n]...), err, left.Add(p.delay)}
		if err != nil {
			return
		}
		time.Sleep(time.Until(left) - queueTime)
	}
}
