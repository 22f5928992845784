package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/command"
)

// ErrLost is the cancellation cause when a lock or job reservation could not be renewed in
// time.
var ErrLost = errors.New("the lease could not be renewed in time")

// slowMax is how many slow responses in a row obtain accepts before it gives up.
const slowMax = 3

// A lease is a lock or a job reservation. docs/GUARANTEES.md has the rules.
type lease struct {
	c   *Client
	ttl time.Duration
	// sent is when the last request that confirmed the lease was sent. The cluster starts
	// its TTL later, so the holder always gives up first.
	sent time.Time
}

// expires returns when the holder stops trusting the lease. A tenth of the TTL is kept as a
// margin for a fast log clock and for notifying the holder.
func (l *lease) expires() time.Time { return l.sent.Add(l.ttl - l.ttl/10) }

// obtain calls request, which grants or renews the lease, until it is refused or responds
// within half the ttl. It reports whether the lease is fresh enough to start work with.
func (l *lease) obtain(request func() (granted bool, err error)) (bool, error) {
	for range slowMax {
		l.sent = time.Now()
		if granted, err := request(); !granted || err != nil {
			return false, err
		}
		if time.Since(l.sent) <= l.ttl/2 {
			return true, nil
		}
	}
	return false, nil
}

// keep runs work, and meanwhile renews the lease with call, which returns kept on success.
//
// If the lease is lost, both contexts are cancelled, held with the cause ErrLost.
// Cancelling ctx only cancels held: renewal continues until work has returned.
func (l *lease) keep(ctx context.Context, call []byte, kept any, work func(held, valid context.Context)) (lost bool) {
	held, lose := context.WithCancelCause(ctx)
	valid, end := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() {
		if lost = l.renew(valid, &running, call, kept); lost {
			lose(ErrLost)
			end()
		}
	})
	defer running.Wait()
	defer lose(nil)
	defer end()
	work(held, valid)
	return // lost is final once running.Wait has returned
}

// renew renews the lease until ctx is done, and reports whether it was lost first. If an
// attempt gets no response, the next one starts anyway and the client switches nodes.
func (l *lease) renew(ctx context.Context, attempts *sync.WaitGroup, call []byte, kept any) (lost bool) {
	type response struct {
		sent   time.Time
		values []any
		err    error
	}
	responses := make(chan response)
	due, doom := time.NewTimer(time.Until(l.sent.Add(l.ttl/4))), time.NewTimer(time.Until(l.expires()))
	defer due.Stop()
	defer doom.Stop()
	var unanswered time.Time // when the latest attempt was sent, while it is in flight
	var generation uint64    // connection generation of that attempt
	for time.Now().Before(l.expires()) {
		select {
		case <-ctx.Done():
			return !time.Now().Before(l.expires())
		case <-doom.C:
		case <-due.C:
			if !unanswered.IsZero() {
				l.c.elsewhere(generation)
			}
			l.c.mu.Lock()
			generation = l.c.generation
			due.Reset(min(l.ttl/4, max(l.ttl/8, graceMax+tryRoundTrips*l.c.roundTrip())))
			l.c.mu.Unlock()
			sent, left := time.Now(), time.Until(l.expires())
			unanswered = sent
			attempts.Go(func() {
				values, err := l.c.values(l.c.once(ctx, request{op: OpPropose, payload: call, renews: true}, max(left, time.Millisecond)))
				select {
				case responses <- response{sent, values, err}:
				case <-ctx.Done():
				}
			})
		case r := <-responses:
			switch {
			case r.err != nil: // the lease is valid until it expires
				if r.sent.Equal(unanswered) {
					unanswered = time.Time{}
					due.Reset(l.ttl / 20)
				}
			case len(r.values) == 0 || r.values[0] != kept || !time.Now().Before(l.expires()):
				return true
			case r.sent.After(l.sent):
				l.sent, unanswered = r.sent, time.Time{}
				due.Reset(time.Until(l.sent.Add(l.ttl / 4)))
				doom.Reset(time.Until(l.expires()))
			}
		}
	}
	return true
}

// linger returns a context for cleanup that outlives ctx by the TTL or the client's
// timeout, whichever is shorter.
func (l *lease) linger(ctx context.Context) (context.Context, context.CancelFunc) {
	late, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		l.c.pause(late, min(l.ttl, l.c.cfg.Timeout))
		cancel()
	})
	return late, func() { stop(); cancel() }
}

// outage reports whether err is transient.
func (c *Client) outage(err error) bool {
	return CodeOf(err).Retry() != command.Never && c.ctx.Err() == nil
}

// mayHaveHappened reports whether a call that returned err may have had an effect.
func mayHaveHappened(err error) bool { return CodeOf(err).Outcome() != command.Nothing }

// waiter repeats an attempt whenever a watch suggests that it may succeed.
type waiter struct {
	c         *Client
	watch     WatchOptions
	promising func(value any) bool
	interval  time.Duration // polling interval while the watch is quiet
	connected bool          // a node has responded before, so outages are waited out
}

// until repeats attempt until it reports true or fails permanently, or ctx is done.
func (w *waiter) until(ctx context.Context, attempt func() (bool, error)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wake chan struct{}
	for {
		done, err := attempt()
		if done || err != nil && !(w.c.outage(err) && w.connected) {
			return err
		}
		pause := w.interval
		if err != nil {
			pause = jitter(retryMax)
		}
		if w.connected = true; wake == nil {
			wake = make(chan struct{}, 1)
			go w.follow(ctx, wake)
		}
		select {
		case <-wake:
		case <-time.After(pause):
		case <-w.c.ctx.Done():
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}

func (w *waiter) follow(ctx context.Context, wake chan<- struct{}) {
	o := w.watch
	o.OnOutage = func(error) {}
	for e := range w.c.Watch(ctx, o) { // if the watch fails, polling continues
		if len(e.Changes) > 0 {
			e.Value = e.Changes[len(e.Changes)-1].Value
		}
		if w.promising(e.Value) {
			select {
			case wake <- struct{}{}:
			default:
			}
		}
	}
}

// callInto is Call followed by Scan.
func (c *Client) callInto(ctx context.Context, object, method string, args []any, dst ...any) error {
	values, err := c.Call(ctx, object, method, args...)
	if err != nil {
		return err
	}
	return Scan(values, dst...)
}
