// Package callstats counts and times a node's calls, for `syncsh top` and the metrics.
//
// A connection passes each request to Arrive and Begin, and its result to End. That takes no lock and
// allocates nothing, except for a slow call, a failure or a method without a counter of its own. The
// number of counters is fixed, and the busiest methods get them (counters.go). The calls of timers have
// counters of their own (timers.go).
package callstats

import (
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// A Collector holds the statistics of one node. It is safe for concurrent use.
type Collector struct {
	began           time.Time
	clients, timers *counters
	// A call qualifies as slow if it takes longer than slowLeast. Any call qualifies after
	// slowUntil, when the oldest sample expires. Both are in nanoseconds.
	slowLeast, slowUntil atomic.Int64
	// interrupted counts the connections that ended while a call was in flight.
	interrupted atomic.Uint64

	mu       sync.Mutex // guards the fields below
	slow     []sample   // slowest first
	failed   [failedKept]sample
	failures uint64 // the next failure goes to failed[failures%failedKept]
}

// New returns an empty Collector.
func New() *Collector {
	c := &Collector{began: time.Now(), clients: newCounters(), timers: newCounters()}
	c.slowUntil.Store(math.MaxInt64)
	return c
}

// Now returns the time since New, which is the time base of the other methods.
func (c *Collector) Now() time.Duration { return time.Since(c.began) }

// Arrive appends a Call to arrived if req is a call, a query or a read of fields.
func (c *Collector) Arrive(arrived []Call, req *wire.Request, now time.Duration) []Call {
	names := Names(req)
	if names == nil {
		return arrived
	}
	call := Call{id: req.ID, began: now, acting: req.As, count: c.clients.find(names), Replicated: req.Op == wire.OpPropose}
	switch {
	case call.count != nil:
	case len(names) > NamesMax:
		call.count = &c.clients.other
	default: // copy, because names aliases the connection's read buffer
		call.names = string(names)
	}
	return append(arrived, call)
}

// Begin records new calls as open. A call whose slot is taken is counted but not timed.
func (c *Collector) Begin(open *InFlight, arrived []Call) {
	for _, call := range arrived {
		switch {
		case open.put(call):
		case call.count != nil:
			call.count.calls.Add(1)
		default:
			c.clients.other.calls.Add(1)
		}
	}
}

// End counts a call with its encoded result.
func (c *Collector) End(call *Call, result []byte, now time.Duration) {
	took := now - call.began
	code := command.ResultCode(result)
	count := call.count
	if count == nil {
		count = c.clients.counterFor(call.names, code, now)
	}
	count.calls.Add(1)
	count.latency[wire.LatencyBucket(took.Microseconds())].Add(1)
	if int64(took) > c.slowLeast.Load() || int64(now) > c.slowUntil.Load() {
		c.keepSlow(c.sample(call, took, now, code))
	}
	if code != command.CodeOK {
		count.failed.Add(1)
		c.keepFailed(c.sample(call, took, now, code), result)
	}
}

// Disconnect records the end of a connection, which interrupts its open calls.
func (c *Collector) Disconnect(open InFlight) {
	if open != (InFlight{}) {
		c.interrupted.Add(1)
	}
}

// Reject counts a call as failed that was never submitted. The call is not timed.
func (c *Collector) Reject(object, method, acting string, code command.Code, message string) {
	count := c.clients.find(appendNames(nil, object, method))
	if count == nil {
		count = &c.clients.other
	}
	count.calls.Add(1)
	count.failed.Add(1)
	// The names are cloned because they may be part of a large request.
	s := wire.CallSample{Object: strings.Clone(cut(object)), Method: strings.Clone(cut(method)), Code: code.String(), Message: cut(message)}
	s.Acting = strings.Clone(acting)
	c.addFailed(sample{CallSample: s, ended: c.Now()})
}

// Report returns the statistics since New.
func (c *Collector) Report(now time.Duration) *wire.Calls {
	r := &wire.Calls{Counts: []wire.CallCount{}, Slowest: []wire.CallSample{}, Failed: []wire.CallSample{}, Interrupted: c.interrupted.Load()}
	counts, dropped := c.clients.list()
	r.Dropped = latencyPairs(func(i int) uint64 { return dropped[i] })
	for _, n := range counts {
		r.Counts = append(r.Counts, n.report())
	}
	r.Timers = c.reportTimers()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetSlow(now)
	for i := range c.slow {
		r.Slowest = append(r.Slowest, c.slow[i].report(now))
	}
	for i := range min(c.failures, failedKept) {
		r.Failed = append(r.Failed, c.failed[(c.failures-1-i)%failedKept].report(now))
	}
	return r
}
