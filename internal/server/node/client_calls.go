package node

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/callstats"
)

// beginCalls starts timing the calls in a burst of requests. It returns scratch, emptied, for reuse, and
// whether earlier calls of the connection are still in flight.
func (c *clientConn) beginCalls(burst []request, scratch []callstats.Call) (emptied []callstats.Call, overlaps bool) {
	stats := c.node.calls
	now := stats.Now()
	for i := range burst {
		scratch = stats.Arrive(scratch, &burst[i].req, now)
	}
	if len(scratch) > 0 {
		c.out.mu.Lock() // Reply needs this lock, so the requests were decoded outside it
		overlaps = c.open != callstats.InFlight{}
		stats.Begin(&c.open, scratch)
		c.out.mu.Unlock()
	}
	clear(scratch)
	return scratch[:0], overlaps
}

// CountRejected counts a call as failed that was rejected before it was submitted, as the HTTP
// server does if the method doesn't exist.
func (n *Node) CountRejected(object, method, acting string, code command.Code, message string) {
	n.calls.Reject(object, method, acting, code, message)
}
