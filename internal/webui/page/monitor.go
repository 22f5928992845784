package page

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/top"
)

// lookEvery is the pause between two requests for the status, however often pages poll.
const lookEvery = time.Second

// A monitor holds the cluster's latest status for all pages. Only Console.keepLooking waits for the nodes,
// because a page takes a late status to mean that syncsh web has stalled.
type monitor struct {
	wake chan struct{} // makes Console.keepLooking look at once

	mu       sync.Mutex
	updated  chan struct{}  // closed and replaced whenever a status is recorded
	shown    *status        // nil before the first one, and while no page is open
	refusal  error          // set if the login is no longer valid
	previous *client.Status // the baseline for rates; nil during an outage
	trend    trend

	// withheld is a string. Nodes log every denied request, so a denial is remembered.
	withheld atomic.Value
	recheck  atomic.Bool // the denial may be outdated
}

func newMonitor() *monitor {
	return &monitor{wake: make(chan struct{}, 1), updated: make(chan struct{})}
}

// recheckDenial makes the next status request ask for call statistics again. The denial holds until then.
func (m *monitor) recheckDenial() { m.recheck.Store(true) }

// denial returns the node's error if the user may not read all objects, and otherwise "".
func (m *monitor) denial() string {
	text, _ := m.withheld.Load().(string)
	return text
}

// latest returns a copy of the status. It waits for the next one, until ctx is done, if there is none or if
// awaitNext is set. An outage is a status, not an error.
func (m *monitor) latest(ctx context.Context, awaitNext bool) (*status, error) {
	m.mu.Lock()
	updated := m.updated
	awaitNext = awaitNext || m.shown == nil
	m.mu.Unlock()
	if awaitNext {
		select {
		case m.wake <- struct{}{}:
		default:
		}
		select {
		case <-updated:
		case <-ctx.Done():
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.refusal != nil:
		return nil, m.refusal
	case m.shown == nil:
		return new(status{}.unreachable(ctx.Err())), nil
	}
	return new(*m.shown), nil
}

// outage returns an error if no node has responded to the latest request for the status.
func (m *monitor) outage() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.shown == nil || m.previous != nil {
		return nil
	}
	return outage(m.shown.Health)
}

// samples returns the points of the charts.
func (m *monitor) samples() trend {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append(trend{}, m.trend...)
}

func (m *monitor) fetch(ctx context.Context, c *client.Client) (*client.Status, error) {
	if m.denial() != "" && !m.recheck.Load() {
		return c.Status(ctx)
	}
	now, err := c.StatusWithCalls(ctx)
	if err != nil && !denied(err) {
		return nil, err
	}
	m.recheck.Store(false)
	if err != nil {
		m.withheld.Store(err.Error())
		return c.Status(ctx)
	}
	m.withheld.Store("")
	return now, nil
}

// record stores the result of fetch.
func (m *monitor) record(now *client.Status, err error, mayDeploy bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var shown status
	m.refusal = nil
	if err != nil {
		if denied(err) { // retrying would not help
			m.refusal = err
		}
		if m.shown != nil {
			shown = *m.shown
		}
		shown = shown.unreachable(err)
		m.trend = m.trend.with(sample{}, time.Now())
		m.previous = nil // a rate must not span the outage
	} else {
		view := top.New(m.previous, now)
		shown = statusOf(view, now.Why)
		shown.Withheld = m.denial()
		shown.Alarms = alarmsOf(now)
		shown.State = now.State
		shown.Backup = now.Backup
		m.trend = m.trend.with(sampleOf(view, now), time.Now())
		m.previous = now
	}
	shown.MayDeploy = mayDeploy
	m.shown = &shown
	close(m.updated)
	m.updated = make(chan struct{})
}

// pauseIf forgets the status if no page needs it, and reports whether it has.
func (m *monitor) pauseIf(unused bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !unused && m.refusal == nil {
		return false
	}
	m.shown = nil
	m.previous = nil
	return true
}

// keepLooking fetches the status until ctx is done. It pauses once no page has been open for trendSpan.
func (c *Console) keepLooking(ctx context.Context) {
	mayDeploy := false
	wasSettled := true
	for {
		look, cancel := context.WithTimeout(ctx, c.lookTimeout)
		now, err := c.monitor.fetch(look, c.client)
		if err == nil && isOtherCluster(now, c.client.ClusterID()) {
			err = client.ErrOtherCluster
		}
		if err == nil {
			if may, err := c.mayDeploy(look); err == nil { // or the last verdict stands
				mayDeploy = may
			}
		}
		cancel()
		c.monitor.record(now, err, mayDeploy)

		// A node that is catching up judges by the permissions of the past.
		settled := err == nil && isSettled(now)
		if settled && !wasSettled {
			c.recheckPermissions()
		}
		wasSettled = settled

		next := time.After(lookEvery)
		if c.monitor.pauseIf(time.Since(time.Unix(c.lastRequest.Load(), 0)) > trendSpan) {
			next = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-next:
		case <-c.monitor.wake:
		}
	}
}

// isOtherCluster reports whether a status is that of another cluster than the client's. The client
// can't refuse a node that had none when it was dialed.
func isOtherCluster(s *client.Status, own string) bool {
	return s.Cluster != "" && own != "" && s.Cluster != own
}

// isSettled reports whether every node that responds has caught up with a leader.
func isSettled(s *client.Status) bool {
	return s.Leader != "" && !slices.ContainsFunc(s.Nodes, func(n client.StatusNode) bool { return n.CatchingUp })
}
