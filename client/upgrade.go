package client

import (
	"context"

	"github.com/syncsh/syncsh/internal/command"
)

// supports reports whether the cluster's machine version has a kind of command, at the given log index
// or later. A node that has not applied that index, as when it is starting, may report any lower version.
func (c *Client) supports(ctx context.Context, kind command.Kind, index uint64) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	var backoff Backoff
	for {
		s, err := c.NodeStatus(ctx)
		if err != nil {
			return false, err
		}
		if has := s.Machine >= kind.Since(); has || s.Applied >= index {
			return has, nil
		}
		c.pause(ctx, backoff.Next())
		// This read waits for the node to catch up, or moves the client to another.
		if _, _, err := c.DescribeSince(ctx, Linearizable, index); err != nil {
			return false, err
		}
	}
}
