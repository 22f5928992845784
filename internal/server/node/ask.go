package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

const (
	// askTimeout is how long an address to join has to answer at the start. It
	// delays a start only when no member of this node's cluster answers before.
	askTimeout = 3 * time.Second
	// askPatience is how long members of this node's cluster, started at the same time
	// perhaps, may take to outweigh one of another cluster.
	askPatience = 3 * time.Second
	askPause    = 200 * time.Millisecond
)

// ErrRefused is returned when this node can't be one of the cluster that it was
// told to join: its data is another cluster's, or its name is a member's.
var ErrRefused = errors.New("can't join")

// answer is what the node at an address said of itself, and of the members of
// its cluster if that was asked.
type answer struct {
	addr    string
	welcome wire.Welcome
	members []wire.MemberStatus
	refusal error // it wants another key, and says nothing else

	roundTrip time.Duration // from hello to welcome
}

// errNoKey is the error of a node that has a key, to one that has none.
var errNoKey = errors.New("has a key")

// askAround asks the nodes at the addresses to join, before anything is written
// or served, whether this node can be one of theirs. A silent node has no
// say, and later nobody has: an address that another cluster took over must not
// end a member that serves.
func (n *Node) askAround() error {
	for began := time.Now(); ; {
		answers, silent := n.askAll()
		err := n.foreign(answers)
		if err == nil {
			return n.nameTaken(answers)
		}
		if silent == 0 || time.Since(began) > askPatience {
			return err
		}
		select {
		case <-time.After(askPause):
		case <-n.ctx.Done():
			return err
		}
	}
}

// askAll asks all addresses at once, until one of this node's cluster has answered.
// silent is how many gave no answer.
func (n *Node) askAll() (answers []answer, silent int) {
	ctx, cancel := context.WithTimeout(n.ctx, askTimeout)
	defer cancel()
	replies := make(chan *answer, len(n.cfg.Join))
	for _, addr := range n.cfg.Join {
		n.group.Go(func() {
			a, err := n.ask(ctx, addr)
			switch {
			case errors.Is(err, secure.WrongKey):
				a = &answer{addr: addr, refusal: fmt.Errorf("has another key: compare %s", n.cfg.Names.KeyFile)}
			case errors.Is(err, errNoKey):
				a = &answer{addr: addr, refusal: fmt.Errorf("%w: give %s", err, n.cfg.Names.KeyFile)}
			case err != nil:
				n.log.Debug("no answer at the start", "addr", addr, "err", err)
				a = nil
			}
			replies <- a
		})
	}
	for range n.cfg.Join {
		a := <-replies
		switch {
		case a == nil:
			silent++
		case a.welcome.NodeID != n.id: // else the address is this node's own
			answers = append(answers, *a)
			if n.Cluster() != "" && a.welcome.Cluster == n.Cluster() {
				return answers, silent
			}
		}
	}
	return answers, silent
}

// foreign returns ErrRefused if nodes of another cluster, or with another key, answered
// and none of this node's cluster.
func (n *Node) foreign(answers []answer) error {
	var err error
	for _, a := range answers {
		switch theirs := a.welcome.Cluster; {
		case a.refusal != nil && err == nil:
			err = fmt.Errorf("%w: %s %w", ErrRefused, a.addr, a.refusal)
		case a.refusal != nil:
		case theirs == "" || n.Cluster() == "":
		case theirs == n.Cluster():
			return nil
		case err == nil:
			err = fmt.Errorf("%w: data directory %s is of cluster %s, but %s at %s is of cluster %s; take that address out of %s, or start with an empty directory",
				ErrRefused, n.cfg.Data, n.Cluster(), a.welcome.NodeName, a.addr, theirs, n.cfg.Names.Join)
		}
	}
	return err
}

// nameTaken returns ErrRefused if another node of this name answers. A node that
// has a cluster may be a member of it already: then its name is its own.
func (n *Node) nameTaken(answers []answer) error {
	if n.Cluster() != "" {
		return nil
	}
	for _, a := range answers {
		if a.welcome.NodeName == n.cfg.Name {
			return n.refusedName(a.welcome.NodeID, a.addr)
		}
		for _, m := range a.members {
			if m.Name != n.cfg.Name || m.Addr == "" || m.Addr == n.advertise {
				continue
			}
			ctx, cancel := context.WithTimeout(n.ctx, askTimeout)
			b, err := n.ask(ctx, m.Addr)
			cancel()
			if err == nil && b.welcome.NodeID.String() == m.ID {
				return n.refusedName(b.welcome.NodeID, m.Addr)
			}
		}
	}
	return nil
}

func (n *Node) refusedName(by raft.ID, addr string) error {
	return fmt.Errorf("%w: the node at %s, which answers, is named %s too (its id is %s); choose another %s, or remove that member first: 'syncsh member remove %s'",
		ErrRefused, addr, n.cfg.Name, by, n.cfg.Names.Name, n.cfg.Name)
}

// ask connects to a node as a client would. Only a node that may be new to the
// cluster needs the members.
func (n *Node) ask(ctx context.Context, addr string) (*answer, error) {
	conn, err := n.dialNode(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	began := time.Now()
	r, welcome, err := n.greet(conn)
	if err != nil {
		return nil, err
	}
	a := &answer{addr: addr, welcome: welcome, roundTrip: time.Since(began)}
	if n.Cluster() != "" || a.welcome.Cluster == "" {
		return a, nil
	}
	s, err := requestStatus(conn, r, nil)
	if err != nil {
		return nil, err
	}
	a.members = s.Members
	return a, nil
}

// refusalsMax is how often the leader may refuse the name, twice a second, before this
// node takes its word: a member whose process ended counts as one that answers for an
// election timeout.
const refusalsMax = 6

// joinRefused hears from the leader that a member has this node's name, or that there is no room.
func (l *loop) joinRefused(why *wire.JoinRefused) error {
	if why.By == 0 {
		l.log.Error("this node can't join yet", "why", replica.ErrClusterFull)
		return nil
	}
	if _, in := l.replica.Configuration().Member(l.id); in {
		return nil
	}
	if l.refusals++; l.refusals <= refusalsMax*int(max(l.replica.ElectionTimeoutMs()/1000, 1)) {
		return nil
	}
	return l.refusedName(why.By, why.Addr)
}
