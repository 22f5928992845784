package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/persist"
)

// port checks that addr is either free or in use by a syncsh node.
func port(ctx context.Context, addr string, conf client.Config) []Check {
	tcp := Check{Name: "port", Of: addr + "/tcp", Status: OK, Seen: "free"}
	udp := Check{Name: "port", Of: addr + "/udp", Status: OK, Seen: "free"}
	l, terr := net.Listen("tcp", addr)
	if terr == nil {
		l.Close()
	}
	p, uerr := net.ListenPacket("udp", addr)
	if uerr == nil {
		p.Close()
	}
	if errors.Is(terr, syscall.EADDRINUSE) {
		if name := nodeAt(ctx, addr, conf); name != "" {
			tcp.Seen, terr = "node "+name+" is listening, so no other can start there", nil
			if uerr == nil {
				udp.Seen = "free, though node " + name + " listens on TCP"
				udp.Status, udp.Advice = Warn, "other nodes can't discover a node without gossip: start it with 'syncsh node'"
			} else if errors.Is(uerr, syscall.EADDRINUSE) {
				udp.Seen, uerr = "in use, as expected for a node", nil
			}
		}
	}
	portError(&tcp, terr)
	portError(&udp, uerr)
	return []Check{tcp, udp}
}

// occupant warns if a node can't start with both o.Addr and o.Data, because different processes
// are using them, or a process is using only one.
func occupant(ctx context.Context, o Options) []Check {
	locked, err := persist.InUse(o.Data)
	if err != nil {
		return nil // disk reports a directory that can't be read
	}
	var s *client.NodeStatus
	if isTaken(o.Addr) {
		s, err = listenerAt(ctx, o.Addr, o.Client)
	}
	denied := client.CodeOf(err) == client.CodeDenied
	id, _ := persist.ReadIdentity(o.Data) // disk reports an identity that this user may not read
	switch {
	case denied && locked:
		return []Check{{"port", o.Addr, Skip, "could not check that the node there is the one that uses " + o.Data, "pass that node's --key-file"}}
	case denied, s != nil && (!locked || s.ID != id.NodeID.String()):
		return []Check{{"port", o.Addr, Warn, "a node is listening there, but " + o.Data + " is not its data directory",
			"a node with this --data can't start there: choose another --addr"}}
	case s == nil && locked:
		return []Check{{"data", o.Data, Warn, "it is in use, but no node responds at " + o.Addr,
			"no other node can start with it; to check the running one, pass its --addr"}}
	}
	return nil
}

// outsider warns if the node at o.Addr is not a member of the cluster s, whose checks then say
// nothing about it, or if the members may be unable to reach it.
func outsider(ctx context.Context, o Options, s *client.Status) []Check {
	if o.Addr == "" || slices.Contains(o.Client.Addrs, o.Addr) || !isTaken(o.Addr) {
		return nil
	}
	const advice = "it was not checked: pass its address as --connect, and check its --join, --expect and --key-file"
	n, err := listenerAt(ctx, o.Addr, o.Client)
	switch {
	case client.CodeOf(err) == client.CodeDenied:
		return []Check{{"port", o.Addr, Warn, "the node there rejects the credentials that the cluster accepts", advice}}
	case err == nil && n.AddrFault != "" && (n.Cluster == "" || n.Cluster == s.Cluster):
		return []Check{addrFault(n)}
	case err == nil && (n.Cluster != s.Cluster || !slices.ContainsFunc(s.Nodes, func(m client.StatusNode) bool { return m.ID == n.ID })):
		return []Check{{"port", o.Addr, Warn, "node " + n.Name + " is not a member of this cluster", advice}}
	}
	return nil // port reports another program
}

func isTaken(addr string) bool {
	l, err := net.Listen("tcp", addr)
	if err == nil {
		l.Close()
	}
	return errors.Is(err, syscall.EADDRINUSE)
}

func portError(c *Check, err error) {
	switch {
	case err == nil:
		return
	case errors.Is(err, syscall.EADDRINUSE):
		c.Seen, c.Advice = "in use by a program that is not a syncsh node", "stop it, or choose another --addr"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		c.Seen, c.Advice = "not an address of this host", "set --addr to a local address, and pass this one as --advertise"
	case errors.Is(err, syscall.EACCES):
		c.Seen, c.Advice = "permission denied", "choose a port above 1023"
	default:
		c.Seen, c.Advice = err.Error(), "choose another --addr"
	}
	c.Status = Fail
}

// nodeAt describes the node that responds at addr, or returns "" if none does.
func nodeAt(ctx context.Context, addr string, conf client.Config) string {
	s, err := listenerAt(ctx, addr, conf)
	if client.CodeOf(err) == client.CodeDenied {
		return "(access denied)"
	}
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%s (%s)", s.Name, s.Role)
}

// listenerAt is like statusAt, but its error has the code "denied" only if a node is listening. Any
// other program fails authentication too, but only a node also refuses a client without credentials.
func listenerAt(ctx context.Context, addr string, conf client.Config) (*client.NodeStatus, error) {
	s, err := statusAt(ctx, addr, conf)
	if client.CodeOf(err) != client.CodeDenied || (conf.KeyFile == "" && conf.User == "") {
		return s, err
	}
	conf.KeyFile = ""
	conf.User = ""
	conf.Secret = ""
	if _, anonymous := statusAt(ctx, addr, conf); anonymous != nil {
		return nil, anonymous
	}
	return nil, err
}
