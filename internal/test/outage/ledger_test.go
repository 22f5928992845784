package outage

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

const (
	// probePause is a probe's usual pause between two calls.
	probePause = 500 * time.Millisecond
	// largeBytes is the size of a call that needs full packets.
	largeBytes = 2 * memnet.SegmentBytes
)

const ledgerScript = `local Ledger = object "ledger"
function Ledger:init() self.ids, self.count = {}, 0 end
function Ledger.replicated:add(id, padding)
  self.ids[#self.ids + 1] = id
  self.count = #self.ids
  emit("added", self.count)
  return #self.ids
end
function Ledger.query:size() return #self.ids end
function Ledger.query:all() return self.ids end`

// A ledger lists the calls of its probes in the cluster, to check that none is lost or repeated.
type ledger struct {
	t      *testing.T
	client *client.Client
	ctx    context.Context
	stop   context.CancelFunc
	probes sync.WaitGroup

	mu           sync.Mutex
	lastID       int64
	positions    map[int64]int64 // of the acknowledged calls, by id
	acknowledged int64           // the highest of those positions
	failures     []error
}

func newLedger(t *testing.T, c *client.Client) *ledger {
	cluster.Deploy(t, c, "ledger.lua", ledgerScript)
	l := &ledger{t: t, client: c, positions: map[int64]int64{}}
	l.ctx, l.stop = context.WithCancel(t.Context())
	t.Cleanup(l.probes.Wait)
	return l
}

// A probe keeps using the ledger, and notes when it last succeeded.
type probe struct {
	ledger *ledger
	kind   string
	// The ledger's mutex guards these.
	servedAt time.Time
	longest  time.Duration // between two successes
	lastErr  error
}

// startProbe starts a probe that makes a call of about the given size, and then a linearizable read.
func (l *ledger) startProbe(c *client.Client, bytes int, pause time.Duration) *probe {
	padding := strings.Repeat("x", bytes)
	return l.repeat("caller", pause, func() error { return l.callAndRead(c, padding) })
}

func (l *ledger) repeat(kind string, pause time.Duration, attempt func() error) *probe {
	p := &probe{ledger: l, kind: kind, servedAt: time.Now()}
	l.probes.Go(func() {
		for l.ctx.Err() == nil {
			p.record(attempt())
			time.Sleep(pause)
		}
	})
	return p
}

func (l *ledger) callAndRead(c *client.Client, padding string) error {
	l.mu.Lock()
	l.lastID++
	id := l.lastID
	l.mu.Unlock()

	added, err := c.Call(l.ctx, "ledger", "add", id, padding)
	if err != nil {
		return err
	}
	position := added[0].(int64)
	l.mu.Lock()
	l.positions[id] = position
	l.acknowledged = max(l.acknowledged, position)
	l.mu.Unlock()
	return l.read(c)
}

// read makes a query, which must see every call that has been acknowledged to any client.
func (l *ledger) read(c *client.Client) error {
	l.mu.Lock()
	position := l.acknowledged
	l.mu.Unlock()

	size, err := c.Query(l.ctx, "ledger", "size")
	if err == nil && size[0].(int64) < position {
		l.t.Errorf("a read saw %d calls after call %d was acknowledged", size[0], position)
	}
	return err
}

func (p *probe) record(err error) {
	l := p.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		p.longest = max(p.longest, time.Since(p.servedAt))
		p.servedAt = time.Now()
	} else if l.ctx.Err() == nil {
		p.lastErr = err
		l.failures = append(l.failures, err)
	}
}

// unserved returns the longest time for which one of the probes has now been without a success.
func (l *ledger) unserved(probes ...*probe) (longest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range probes {
		longest = max(longest, time.Since(p.servedAt))
	}
	return longest
}

// checkWaits fails the test if a probe has ever been without a success for longer than the limit. It
// returns the longest wait.
func (l *ledger) checkWaits(limit time.Duration, probes ...*probe) (longest time.Duration) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, p := range probes {
		wait := max(p.longest, time.Since(p.servedAt))
		if wait > limit {
			l.t.Errorf("probe %d, a %s, was not served for %v; the limit is %v; its last error: %v", i, p.kind, wait, limit, p.lastErr)
		}
		longest = max(longest, wait)
	}
	return longest
}

// awaitService fails the test unless each probe succeeds within the limit, counted from now.
func (l *ledger) awaitService(limit time.Duration, probes ...*probe) {
	l.t.Helper()
	began := time.Now()
	within(l.t, limit, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for i, p := range probes {
			if !p.servedAt.After(began) {
				return fmt.Errorf("probe %d, a %s, is not served; its last error: %v", i, p.kind, p.lastErr)
			}
		}
		return nil
	})
}

// check stops the probes. The cluster must have each acknowledged call where it said, and no call twice.
func (l *ledger) check() {
	l.t.Helper()
	l.stop()
	l.probes.Wait()
	var ids []int64
	values, err := l.client.Query(l.t.Context(), "ledger", "all")
	if err == nil {
		err = client.Scan(values, &ids)
	}
	if err != nil || len(l.positions) == 0 {
		l.t.Fatalf("reading the ledger after %d successful calls: %v", len(l.positions), err)
	}
	stored := map[int64]int64{}
	for i, id := range ids {
		if stored[id] != 0 {
			l.t.Errorf("call %d ran twice", id)
		}
		stored[id] = int64(i + 1)
	}
	for id, position := range l.positions {
		if stored[id] != position {
			l.t.Errorf("call %d was acknowledged at position %d, but is at %d", id, position, stored[id])
		}
	}
}
