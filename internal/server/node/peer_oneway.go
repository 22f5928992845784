package node

import (
	"time"

	"github.com/syncsh/syncsh/raft"
)

// A member responds on connections that it dials itself, so a firewall can leave it hearing a leader
// that it can't respond to. That leader confirms none of its reads, yet the node would seem ready and
// keep its clients. It therefore ignores the Raft messages of such a peer, and soon has no leader.
//
// The peer can't tell the difference, since every response would have been lost: no vote or lease
// depends on an ignored message. To the other members this is a broken link, across which pre-votes
// protect the leader.

// oneWayGrace is how long a link may work in only one direction. A peer that has just restarted is
// heard at once, but dialed only after the backoff.
const oneWayGrace = 2 * redialMax

// noteDown records that the outbound link is down from now on.
func (p *peer) noteDown() {
	now := time.Now()
	p.downSince.Store(&now)
}

// onlyHears reports whether this node has long been unable to respond to a peer, whose own connection
// has been open since the given time.
func (n *Node) onlyHears(id raft.ID, connected time.Time) bool {
	p, dialing := n.links.Load(id)
	if !dialing { // the first response opens the link
		return false
	}
	down := p.(*peer).downSince.Load()
	return down != nil && min(time.Since(*down), time.Since(connected)) > oneWayGrace
}
