package outage

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/client"
)

// freshAge is the greatest age of a mirror that counts as served: two heartbeats.
const freshAge = 2 * time.Second

var errBehind = errors.New("the subscription is behind")

// startWatch starts a probe that watches the ledger's events. It must get each one once, in order.
func (l *ledger) startWatch(c *client.Client) *probe {
	var seen atomic.Int64
	l.probes.Go(func() {
		for e, err := range c.Watch(l.ctx, client.WatchOptions{Topic: "added", Resume: true, OnOutage: func(error) {}}) {
			if err != nil && l.ctx.Err() == nil {
				l.t.Errorf("a watch has ended: %v", err)
			}
			if e.Kind != client.WatchEmitted {
				continue
			}
			position := e.Event.Values[0].(int64)
			if last := seen.Swap(position); position != last+1 {
				l.t.Errorf("a watch got call %d after call %d", position, last)
			}
		}
	})
	return l.follow("watch", func() (int64, error) { return seen.Load(), nil })
}

// startMirror starts a probe that mirrors the ledger's size. It must stay fresh even without calls.
func (l *ledger) startMirror(c *client.Client) *probe {
	m, err := c.Mirror(l.ctx, client.MirrorOptions{Object: "ledger", Path: []any{"count"}})
	if err != nil {
		l.t.Fatal(err)
	}
	return l.follow("mirror", func() (int64, error) {
		if m.Age() > freshAge {
			return 0, errBehind
		}
		size, err := m.Get(l.ctx)
		if err != nil {
			return 0, err
		}
		return size.(int64), nil
	})
}

// follow starts a probe that succeeds once a subscription has the calls that were acknowledged at
// the probe's previous attempt.
func (l *ledger) follow(kind string, size func() (int64, error)) *probe {
	var due int64
	return l.repeat(kind, probePause, func() error {
		seen, err := size()
		if err == nil && seen < due {
			err = errBehind
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		due = l.acknowledged
		return err
	})
}
