package page

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// A timeline keeps the pages from going back in time.
//
// Their reads are stale, so that they work without a quorum. But a node that has restarted serves an
// old state until it has a leader, and the next node of a cluster may lag. So the timeline refuses a response
// from before an index that it has seen. A view is live only if it follows a linearizable read, whose index
// is one of those.
//
// A client stays with one cluster, so the indexes of a restored cluster are never compared with these.
type timeline struct {
	client *client.Client
	// onSetback is called after each setback.
	onSetback func()

	mu      sync.Mutex
	index   uint64   // the highest that a read has had
	written uint64   // the highest that a write has had; a healthy follower may not have applied it yet
	setback *setback // the latest one, if any
}

// A setback is a quorum's confirmation of a lower index than the console has seen. The cluster keeps its id
// if its data directories are put back, or if it loses entries that it had not synced.
type setback struct{ from, to uint64 }

func (s *setback) Error() string {
	return fmt.Sprintf("The cluster has gone back from index %d to %d, as when its data directories are put back. Reload the page to see its present state.", s.from, s.to)
}

func (t *timeline) highest() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index
}

func (t *timeline) advance(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.index = max(t.index, index)
}

// noteWrite makes the views that begin from now on include a write.
func (t *timeline) noteWrite(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.written = max(t.written, index)
}

// reached is like highest, but also counts writes.
func (t *timeline) reached() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(t.index, t.written)
}

func (t *timeline) lastSetback() *setback {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.setback
}

// query runs a stale read, and retries as Exec does.
func (t *timeline) query(ctx context.Context, query []byte) (command.Result, error) {
	floor := t.highest()
	res, err := t.client.Exec(ctx, wire.OpQuery, wire.Stale, query)
	return res, t.check(floor, res, err)
}

// queryOnce is like query, but does not retry.
func (t *timeline) queryOnce(ctx context.Context, query []byte) (command.Result, error) {
	floor := t.highest()
	res, err := t.send(ctx, wire.Stale, query)
	return res, t.check(floor, res, err)
}

// check returns the error of a read, or an outage if its state is older than floor. That must be the highest
// index from before the read was sent, since responses may overtake each other.
func (t *timeline) check(floor uint64, res command.Result, err error) error {
	// A node that has applied nothing yet has the index 0, as has any error that no state has caused.
	if isFromState := err == nil || res.Index > 0 || client.CodeOf(err) == client.CodeNotFound; !isFromState {
		return err
	}
	if res.Index < floor {
		return outage(fmt.Sprintf("The node is catching up: it is at index %d, and the cluster has reached %d.", res.Index, floor))
	}
	t.advance(res.Index)
	return err
}

// send makes one attempt at a query, until ctx's deadline.
func (t *timeline) send(ctx context.Context, mode wire.Mode, query []byte) (command.Result, error) {
	type response struct {
		result command.Result
		err    error
	}
	done := make(chan response, 1)
	deadline, _ := ctx.Deadline()
	t.client.DoContext(ctx, wire.OpQuery, mode, max(time.Until(deadline), time.Millisecond), query, func(res command.Result, err error) {
		done <- response{res, err}
	})
	r := <-done
	return r.result, r.err
}

// confirm returns "" if the reads that follow are live, and otherwise says why they are not. The
// client leaves a node that can't confirm, if it finds another.
func (t *timeline) confirm(ctx context.Context, timeout time.Duration) (lag string, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	quorum, cancelQuorum := context.WithTimeout(ctx, timeout/2)
	defer cancelQuorum()
	floor := t.reached()
	res, err := t.send(quorum, wire.Linearizable, command.AppendSettings(nil))
	switch {
	case denied(err): // the view's own error says more
	case err != nil:
		t.advance(t.reached())
		return t.explainLag(ctx)
	case res.Index < floor:
		t.goBack(floor, res.Index)
		t.onSetback()
	default:
		t.advance(res.Index)
	}
	return "", nil
}

func (t *timeline) goBack(from, to uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if max(t.index, t.written) >= from { // or another request has noticed it first
		t.index = to
		t.written = 0
		t.setback = &setback{from, to}
	}
}

// explainLag says why the connected node has not served a linearizable read.
func (t *timeline) explainLag(ctx context.Context) (string, error) {
	s, err := t.client.NodeStatus(ctx)
	switch {
	case err != nil:
		return "", outage(noNodeText(err))
	case s.Leader == "":
		return s.Name + " has no leader: it is starting, or cut off from the other nodes", nil
	case s.CatchingUp:
		return s.Name + " is catching up", nil
	}
	return s.Name + " is busy, or cut off from the other nodes", nil
}
