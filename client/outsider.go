package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/syncsh/syncsh/internal/wire"
)

// isOutsider reports whether a node lacks a current member list: a joining node has none
// yet, and a removed node's list is outdated.
func isOutsider(s *NodeStatus) bool {
	return s.Cluster != "" && (s.Role == "joining" || s.Role == "removed")
}

// membersBeside returns the members of the cluster, plus outsider, which is a joining or
// removed node. It takes the member list from the most up-to-date member that responds, or
// from outsider if none does.
func (c *Client) membersBeside(ctx context.Context, outsider *NodeStatus) []Member {
	c.mu.Lock()
	addrs, network := c.addrs, statusRoundTrips*c.roundTrip()
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, statusTimeout+network)
	defer cancel()
	answers := make(chan *timed)
	for _, addr := range addrs {
		go func() {
			s, _ := c.askNode(ctx, addr, wire.AppendStatusAsk(nil, 0)) // nil if it fails
			answers <- s
		}()
	}
	best := outsider
	for range addrs {
		s := <-answers
		if s == nil || s.Cluster != outsider.Cluster || isOutsider(s.NodeStatus) {
			continue
		}
		if best == outsider || cmp.Or(cmp.Compare(s.Term, best.Term), cmp.Compare(s.Commit, best.Commit)) > 0 {
			best = s.NodeStatus
		}
		if s.Role == "leader" {
			cancel()
		}
	}
	if slices.ContainsFunc(best.Members, func(m Member) bool { return m.ID == outsider.ID }) {
		return best.Members
	}
	return append(best.Members, Member{Name: outsider.Name, ID: outsider.ID, Addr: outsider.Addr, Role: outsider.Role})
}
