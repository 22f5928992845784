package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/command"
)

// ErrLost is the cancellation cause when a lock or job reservation was not renewed in time.
var ErrLost = errors.New("the lease could not be renewed in time")

// slowMax is how many consecutive slow responses make lease.obtain give up.
const slowMax = 3

// A lease is a lock or a job reservation. docs/GUARANTEES.md has the rules.
type lease struct {
	c   *Client
	ttl time.Duration
	// sent is when the last request that confirmed the lease was sent. The cluster starts
	// the TTL later than that, so the holder always considers the lease expired first.
	sent time.Time
}

// expires returns when the holder stops trusting the lease. A tenth of the TTL is a safety
// margin, which allows for a fast log clock and for the time to notify the holder.
func (l *lease) expires() time.Time { return l.sent.Add(l.ttl - l.ttl/10) }

// obtain calls request, which acquires or renews the lease. If a grant takes more than half
// the TTL to arrive, it repeats the request. It reports whether it got a grant in time.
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

// keep runs work and meanwhile renews the lease by sending call. A renewal has succeeded if
// its result equals kept.
//
// If the lease is lost, both of work's contexts are cancelled, and held has the cause
// ErrLost. Cancelling ctx cancels only held; renewal continues until work has returned.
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
			case r.err != nil: // retry; the lease stays valid until it expires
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

// linger returns a context for cleanup, which outlives ctx by min(TTL, Config.Timeout).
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
	connected bool          // a node has responded before, so keep retrying through outages
}

// until repeats attempt until it succeeds or fails permanently, or until ctx is done.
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

func (c *Client) callInto(ctx context.Context, object, method string, args []any, dst ...any) error {
	values, err := c.Call(ctx, object, method, args...)
	if err != nil {
		return err
	}
	return Scan(values, dst...)
}
