package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/command"
)

// ErrLost is the cause of a context whose lock or job could not be renewed in time.
var ErrLost = errors.New("the lease could not be renewed in time")

// slowMax is how many slow responses in a row obtain accepts before it gives up.
const slowMax = 3

// A lease is a lock or a job reservation. docs/GUARANTEES.md has the rules.
type lease struct {
	c   *Client
	ttl time.Duration
	// sent is when the last request that confirmed the lease was sent. The cluster counts from
	// later, so the holder gives up first.
	sent time.Time
}

// expires leaves a tenth of the ttl for a fast log clock and for notifying the holder.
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

// keep renews the lease with a call that returns kept while it is valid, and runs work.
//
// If the lease is lost, held is cancelled with the cause ErrLost and valid ends. Only held
// also ends with ctx: renewal continues until work has returned.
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

// renew renews the lease until ctx ends, and reports whether it was lost first. An attempt
// does not wait for the previous one's response, and leaves a node that withholds it.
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
	var generation uint64    // of its connection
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

// linger returns a context for cleaning up. It ends a ttl, or the client's timeout if that is
// shorter, after ctx.
func (l *lease) linger(ctx context.Context) (context.Context, context.CancelFunc) {
	late, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		l.c.pause(late, min(l.ttl, l.c.cfg.Timeout))
		cancel()
	})
	return late, func() { stop(); cancel() }
}

// outage reports whether a call failed for a reason that may pass.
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
	interval  time.Duration // between attempts when the watch is quiet
	connected bool          // a node has responded before: outages are outlasted
}

// until returns nil when attempt reports true, and the cause of ctx when that ends first.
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
	for e := range w.c.Watch(ctx, o) { // after an error, polling remains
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
