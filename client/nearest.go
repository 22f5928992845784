package client

import (
	"context"
	"slices"
	"time"
)

// While its node is distant, a client periodically redials the configured addresses.
// Otherwise, having left a nearby node during an election, for example, it would never
// return.
const (
	// The interval between searches doubles from nearerMin up to nearerMax.
	nearerMin = 5 * time.Second
	nearerMax = 5 * time.Minute
)

// planNearer schedules seekNearer if k's node is distant. The caller holds c.mu.
func (c *Client) planNearer(k *conn) {
	c.nearerAt, c.nearerWait = 0, nearerMin
	if k.connectTime > headStart {
		c.nearerAt = c.now() + int64(jitter(nearerMin))
		c.kick()
	}
}

// seekNearer dials the configured addresses in the background, and switches to a node that
// has a leader and connects in less than half the time of the current one. The caller holds
// c.mu.
func (c *Client) seekNearer() {
	cur := c.cur
	addrs := slices.DeleteFunc(slices.Clone(c.cfg.Addrs), func(a string) bool { return cur != nil && a == cur.addr })
	if cur == nil || len(addrs) == 0 {
		c.nearerAt = 0
		return
	}
	c.nearerWait = min(2*c.nearerWait, nearerMax)
	c.nearerAt = c.now() + int64(jitter(c.nearerWait))
	c.running.Go(func() {
		k, err := c.connect(c.ctx, addrs)
		if err != nil {
			return
		}
		better := 2*k.connectTime < cur.connectTime && c.serves(k)
		c.mu.Lock()
		defer c.mu.Unlock()
		if !better || c.closed || c.cur != cur || c.nearerAt == 0 {
			k.nc.Close()
			return
		}
		c.use(k)
		c.learn(k)
	})
}

// serves reports whether k's node can serve calls. k must not be in use yet.
func (c *Client) serves(k *conn) bool {
	ctx, cancel := context.WithTimeout(c.ctx, connectTimeout)
	defer cancel()
	s, err := k.status(ctx, nil)
	return err == nil && s.Leader != "" && !s.Diverged
}
