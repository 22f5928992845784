package client

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// A client that makes a single call spends most of its time on setup. With Config.OneShot,
// the client sends the hello and requests the status and the description in one round trip.
// It also opens the session in the same commit as the call.

// prefetchQuery lists at most 100 instances, so that its cost is bounded.
var prefetchQuery = command.AppendCatalogQuery(nil, command.CatalogQuery{Others: 100})

// prefetch holds the response to the description request that was sent with the hello.
type prefetch struct {
	done chan struct{}
	outcome
}

// appendPrefetch appends the requests that are sent with the hello. startPrefetch must
// register them in the same order.
func appendPrefetch(b []byte, timeout time.Duration) []byte {
	for id, r := range []wire.Request{{Op: wire.OpStatus}, {Op: wire.OpQuery, Payload: prefetchQuery}} {
		r.ID, r.Mode = uint64(id), Stale
		r.TimeoutMs = millis(timeout)
		var mark int
		b, mark = wire.BeginFrame(b)
		b = wire.EndFrame(wire.AppendRequest(b, r), mark)
	}
	return b
}

// startPrefetch registers the requests sent with k's hello. The caller holds c.mu.
func (c *Client) startPrefetch(k *conn) {
	k.sentAhead = 2
	c.learn(k)
	p := &prefetch{done: make(chan struct{})}
	c.prefetch = p
	c.start(k, request{op: wire.OpQuery, mode: Stale, payload: prefetchQuery, done: func(res command.Result, err error) {
		p.outcome = outcome{res, err}
		close(p.done)
	}}, c.cfg.Timeout)
}

// Prefetched returns the description that the client requested while connecting, if
// Config.OneShot is set. The description comes from a stale read, so it may miss a recent
// deploy unless fromLeader is true. It lists at most 100 instances.
func (c *Client) Prefetched(ctx context.Context) (d Description, fromLeader bool, err error) {
	p := c.prefetch
	if p == nil {
		return d, false, badArgument("the client was dialed without OneShot")
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		return d, false, errorf(CodeTimeout, "%v", ctx.Err())
	}
	if p.err != nil {
		return d, false, p.err
	}
	catalog, err := command.DecodeCatalogResult(p.result.Values)
	if err != nil {
		return d, false, unreadable(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return catalog.Description, c.atLeader, nil
}

// chooseSession starts a session with an id that the client chooses, if the cluster allows
// that. Calls can be sent before such a session is open; see confirm.
func (c *Client) chooseSession(l *lane) bool {
	if !c.cfg.OneShot || c.chosen || c.seenIndex == 0 {
		return false
	}
	c.chosen = true // if the cluster rejects the id, the next session is opened as usual
	l.sess = &session{id: 1 + rand.Uint64N(1<<53-1), unconfirmed: c.seenIndex, usedAt: time.Now()}
	return true
}

// confirm sends the command that opens a session with a client-chosen id. The client sends
// this command before every call until the command succeeds. Repeating it is safe, because
// the cluster never opens a session twice.
func (c *Client) confirm(k *conn, s *session) {
	open := command.AppendOpenChosen(nil, s.id, s.unconfirmed)
	c.start(k, request{op: wire.OpPropose, payload: open, opens: true, done: func(_ command.Result, err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if err == nil {
			s.unconfirmed = 0
		}
	}}, c.cfg.Timeout)
}
