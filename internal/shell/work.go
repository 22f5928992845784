package shell

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/syncsh/syncsh/internal/cli/clierr"
)

// work is what a session has running in the background, besides its tasks.
type work struct {
	writes atomic.Int64 // replicated calls in flight

	// Only the running task or scheduler event may access the fields below.
	open    int // asynchronous calls in flight plus pending one-shot timers
	timers  map[*timer]bool
	watches map[*subscription]bool
	waiters []idleWaiter

	afterCleanup []func() // wake the tasks in awaitCleanups
}

// An idleWaiter is a call of Drain.
type idleWaiter struct {
	timers bool // also wait for repeating timers and watches
	done   chan error
}

// stopAll stops all timers and watches, and returns their number.
func (w *work) stopAll() int {
	n := len(w.timers) + len(w.watches)
	for t := range w.timers {
		t.stop()
	}
	for s := range w.watches {
		s.stop()
	}
	return n
}

// Drain waits for all asynchronous calls and one-shot timers to finish. If timers is true,
// it also waits for repeating timers and watches to stop. It returns the error that ended
// the session, if any. Otherwise, it returns the error of a failed asynchronous call that
// was never awaited, or nil.
func (s *Session) Drain(ctx context.Context, timers bool) error {
	w := idleWaiter{timers, make(chan error, 1)}
	s.sched.post(func() { s.work.waiters = append(s.work.waiters, w) })
	select {
	case err := <-w.done:
		return cmp.Or(s.Err(), err)
	case <-s.done:
	case <-ctx.Done():
		if s.work.writes.Load() > 0 {
			return ErrInterruptedWrite
		}
		return clierr.ErrInterrupted
	}
	return s.Err()
}

// DrainWrites is like Drain, but waits only for the asynchronous writes in flight.
func (s *Session) DrainWrites(ctx context.Context) error {
	return s.do(ctx, func(*task) error {
		if err := s.afterChanges(); err != nil {
			return err
		}
		return s.unawaited.err()
	})
}

func (s *Session) checkIdle() {
	w := &s.work
	if len(w.waiters) == 0 || w.open > 0 || s.sched.tasks > 0 {
		return
	}
	keep := w.waiters[:0]
	for _, waiter := range w.waiters {
		if waiter.timers && len(w.timers)+len(w.watches) > 0 {
			keep = append(keep, waiter)
		} else {
			waiter.done <- s.unawaited.err()
		}
	}
	w.waiters = keep
}

// afterChanges waits for the asynchronous writes in flight, so that a read observes all the
// script's earlier calls.
func (s *Session) afterChanges() error {
	changing := s.sched.current.proc.changing
	inOrder := func(a, b *handle) int { return cmp.Compare(changing[a], changing[b]) }
	for _, h := range slices.SortedFunc(maps.Keys(changing), inOrder) { // iterate over a copy, to exclude calls started while waiting
		if h.done {
			continue
		}
		if err := s.sched.current.wait(func(wake func()) { h.waiters = append(h.waiters, wake) }); err != nil {
			return err
		}
	}
	return nil
}

// StopTimers stops all timers and watches and interrupts their running callbacks. It
// returns the total number stopped.
func (s *Session) StopTimers(ctx context.Context) (n int, err error) {
	err = s.do(ctx, func(*task) error {
		n = s.work.stopAll() + len(s.main.tasks) - 1
		s.main.cancel()
		s.main.ctx, s.main.cancel = context.WithCancel(s.ctx)
		return nil
	})
	return n, err
}
