package client

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"time"
)

// A client that is connected to a distant node periodically redials the configured
// addresses to look for a nearer one. Without this, a client that left a nearby node, for
// example during an election, would never return to it.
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

// seekNearer dials the configured addresses in the background. It switches to a node if
// that node has a leader and connecting to it takes less than half as long as connecting to
// the current node did. The caller holds c.mu.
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
		k := c.connectWithin(cur.connectTime/2, addrs)
		if k == nil {
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.closed || c.cur != cur || c.nearerAt == 0 {
			k.nc.Close()
			return
		}
		c.use(k)
		c.learn(k)
	})
}

// connectWithin returns a connection to a node that serves and takes less than the limit to connect,
// or nil. It modifies addrs.
func (c *Client) connectWithin(limit time.Duration, addrs []string) *conn {
	for len(addrs) > 0 {
		k, err := c.connect(c.ctx, addrs)
		if err != nil {
			return nil
		}
		if k.connectTime >= limit {
			k.nc.Close()
			return nil
		}
		if c.serves(k) {
			return k
		}
		k.nc.Close()
		addrs = slices.DeleteFunc(addrs, func(addr string) bool { return addr == k.addr })
	}
	return nil
}

// serves reports whether k's node can serve calls. k must not be in use yet.
func (c *Client) serves(k *conn) bool {
	ctx, cancel := context.WithTimeout(c.ctx, connectTimeout)
	defer cancel()
	s, err := k.status(ctx, nil)
	return err == nil && s.Ready()
}

// spread returns the address to dial first for the connection of the mirrors and live queries, or ""
// for the current node. It is a random one, or else all clients with the same Config.Addrs would
// subscribe at one node. If that node is distant, connect finds a nearer one.
//
// A client stays where the user has put it: at the node given to Use, or at a first address on this
// host. The caller holds c.mu.
func (c *Client) spread() string {
	host, _, _ := net.SplitHostPort(c.cfg.Addrs[0])
	if c.placed || len(c.cfg.Addrs) == 1 || host == "localhost" || net.ParseIP(host).IsLoopback() {
		return ""
	}
	return c.cfg.Addrs[rand.IntN(len(c.cfg.Addrs))]
}
