package client

import (
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// readLocal serves a stale read directly from a node in this process, if possible.
func (c *Client) readLocal(query []byte) (res Result, ok bool) {
	c.mu.Lock()
	k, closed := c.cur, c.closed
	c.mu.Unlock()
	if closed || k == nil || k.local == nil {
		return res, false
	}
	b, ok := k.local.ReadStale(query)
	if !ok {
		return res, false
	}
	d := codec.NewDecoder(b)
	res, err := command.DecodeResult(&d)
	return res, err == nil
}

// Closed reports whether Close has been called.
func (c *Client) Closed() bool { return c.ctx.Err() != nil }
