package client

import (
	"errors"
	"fmt"
)

// ErrOtherCluster is the cause of an error if no node of the client's cluster is reachable and
// a member's address now belongs to another cluster, as after a restore or the restart of an
// in-memory cluster. Test for it with errors.Is, and dial a new client.
var ErrOtherCluster = errors.New("the address belongs to another cluster")

// ClusterID returns the id of the cluster that the client is bound to. It is empty until the
// client has connected to a node that has a cluster, and never changes afterwards.
func (c *Client) ClusterID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cluster
}

// checkCluster rejects a node that belongs to a different cluster than the one the client
// first connected to. This can happen when an address is reused.
func (c *Client) checkCluster(k *conn) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch theirs := k.node.Cluster; {
	case c.cluster == "" || theirs == "":
	case c.cluster != theirs:
		return &refusal{message: fmt.Sprintf("it belongs to cluster %s, not %s", theirs, c.cluster), foreign: true}
	default:
		c.replaced = false
	}
	return nil
}

// learnOwn records the members' addresses, and forgets those of nodes that have left. The caller
// holds c.mu.
func (c *Client) learnOwn(members []Member) {
	own := map[string]string{}
	for _, m := range members {
		own[m.Addr] = m.Name
		for _, alias := range c.cfg.Addrs {
			if name, used := c.own[alias]; used && name == m.Name {
				own[alias] = name
			}
		}
	}
	c.own = own
}

// wasOwn reports whether an address has belonged to a member. Another cluster at any other address
// shows only that Config.Addrs has a mistake, and not that the client's cluster is gone.
func (c *Client) wasOwn(addr string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.own[addr]
	return ok
}

// noteReplaced records that a watch has waited in vain for the cluster to return.
func (c *Client) noteReplaced() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replaced = true
}

// stillReplaced reports whether err only confirms what an earlier watch has waited to find out.
func (c *Client) stillReplaced(err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.replaced && errors.Is(err, ErrOtherCluster)
}
