package doctor

import (
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
)

// WrongAddresses returns a check for each address in conf that doesn't lead to the cluster s,
// unless s already shows it as a member that is down. conf.Timeout must be set.
func WrongAddresses(ctx context.Context, conf client.Config, s *client.Status) []Check {
	if s.Cluster == "" || len(conf.Addrs) < 2 { // a single address is the one that s came from
		return nil
	}
	return slices.DeleteFunc(addresses(ctx, conf, s), func(c Check) bool { return c.Status == OK })
}

// addresses checks that every address in conf leads to the cluster s. A client may use any of
// them, but notices a wrong one only when the others fail.
func addresses(ctx context.Context, conf client.Config, s *client.Status) []Check {
	checks := make([]Check, len(conf.Addrs))
	nodes := make([]*client.NodeStatus, len(conf.Addrs))
	began := time.Now()
	var probes sync.WaitGroup
	for i, addr := range conf.Addrs {
		probes.Go(func() { checks[i], nodes[i] = address(ctx, addr, conf, s) })
	}
	probes.Wait()
	took := time.Since(began)
	for i, n := range nodes {
		if other := slices.IndexFunc(nodes[:i], func(m *client.NodeStatus) bool { return copies(m, n, took) }); other >= 0 {
			checks[i] = Check{"address", conf.Addrs[i], Fail, "node " + n.Name + " runs twice, here and at " + conf.Addrs[other],
				"its data directory was copied, and each copy may have acknowledged other calls: stop one, and keep its files"}
		}
	}
	return slices.DeleteFunc(checks, func(c Check) bool { return c == Check{} })
}

// copies reports whether two statuses, which were read within the given time, come from different
// processes with the same node id. Either may be nil.
func copies(a, b *client.NodeStatus, within time.Duration) bool {
	if a == nil || b == nil || a.Cluster != b.Cluster || a.ID != b.ID {
		return false
	}
	return a.Addr != b.Addr || math.Abs(a.UptimeSeconds-b.UptimeSeconds) > (within+time.Second).Seconds()
}

// address checks one address, and returns the status of the node there, or nil. The Check is zero
// if the status s already covers it.
func address(ctx context.Context, addr string, conf client.Config, s *client.Status) (Check, *client.NodeStatus) {
	member := slices.IndexFunc(s.Nodes, func(n client.StatusNode) bool { return n.Addr == addr })
	n, err := statusAt(ctx, addr, conf)
	if err == nil && n.AddrFault != "" && (n.Cluster == "" || n.Cluster == s.Cluster) {
		return addrFault(n), n
	}
	if member >= 0 && s.Nodes[member].Alive && s.Nodes[member].Via == "" {
		return Check{}, n // it has just responded there
	}
	c := Check{Name: "address", Of: addr, Status: Warn}
	switch {
	case err != nil && member >= 0:
		return Check{}, nil // reach reports it
	case err != nil:
		c.Seen, c.Advice = err.Error(), "clients can't fail over to this address: correct it in --connect, or remove it"
	case n.Cluster == "":
		c.Seen, c.Advice = "node "+n.Name+" has not joined a cluster", "start it with --join pointing to a member, or remove it from --connect"
	case n.Cluster != s.Cluster:
		c.Status, c.Seen = Fail, "node "+n.Name+" belongs to another cluster, "+n.Cluster
		c.Advice = "a new client may write to either cluster: list the nodes of only one in --connect"
	case n.Role == "removed" || (len(s.Nodes) > 0 && !slices.ContainsFunc(s.Nodes, func(m client.StatusNode) bool { return m.ID == n.ID })):
		c.Seen, c.Advice = "node "+n.Name+" is not a member", "clients can't fail over to it: if it was removed, take it out of --connect too"
	default:
		c.Status, c.Seen = OK, "node "+n.Name
	}
	return c, n
}

// addrFault reports why other nodes may be unable to reach a node. Only that node can tell, and they
// can't ask it.
func addrFault(n *client.NodeStatus) Check {
	seen, advice, _ := strings.Cut(n.AddrFault, "; ")
	return Check{"advertise", n.Name, Warn, seen, advice}
}

// statusAt returns the status of the node at addr.
func statusAt(ctx context.Context, addr string, conf client.Config) (*client.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, conf.Timeout)
	defer cancel()
	conf.Addrs = []string{addr}
	c, err := client.Dial(ctx, conf)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.NodeStatus(ctx)
}
