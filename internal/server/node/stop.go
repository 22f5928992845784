package node

import (
	"context"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// leaveWait bounds how long Stop waits for the leadership transfer or for the node's removal. The
// leader removes one member at a time, so the wait starts again whenever another one has left.
const leaveWait = 2 * time.Second

// admissionWait is how long after its last join request a stopping node waits to be admitted. The
// leader may have added it, and it can ask for its removal only once it has heard of that.
const admissionWait = time.Second

// leaving is the progress of a node that is stopping. The loop owns it.
type leaving struct {
	done     signal // set once the node may shut down
	advanced signal // set when the cluster has lost a member

	offered   []raft.ID // the successors chosen so far, in order
	offeredIn raft.Term // the term in which the last one was chosen

	members int  // the number of members at the last tick
	asking  bool // a request for the node's removal is in flight
	settled bool // that request has succeeded, or failed for good
}

// Stop transfers leadership, notifies the other nodes and shuts down. A non-voter without a
// data directory can't return as the same member, so it is removed from the cluster.
func (n *Node) Stop(ctx context.Context) error {
	n.awaitLeave(ctx)
	if n.gossip != nil {
		if err := n.gossip.Leave(time.Second); err != nil {
			n.log.Debug("failed to leave gossip", "err", err)
		}
	}
	n.stopping.Store(true)
	n.cancel()
	<-n.done
	return n.err
}

// Kill stops the node immediately, as a process crash would.
func (n *Node) Kill() {
	n.cancel()
	<-n.done
}

// awaitLeave makes the loop leave, and waits until it has or leaveWait has passed.
func (n *Node) awaitLeave(ctx context.Context) {
	progress := &leaving{done: newSignal(), advanced: newSignal()}
	n.inbox.do(func(l *loop) {
		l.leaving = progress
		l.leave()
	})
	for {
		select {
		case <-progress.advanced:
			continue
		case <-progress.done:
		case <-time.After(leaveWait):
		case <-n.done:
		case <-ctx.Done():
		}
		return
	}
}

// leave takes the next step of a node that is stopping; see Stop. It runs on every tick, so it
// retries a transfer that was aborted and a removal that was refused.
func (l *loop) leave() {
	r, s := l.replica, l.leaving
	switch {
	case s == nil:
	case r == nil && l.cfg.Data == "" && time.Since(l.askedAt) < admissionWait:
	case r == nil || (!l.reachesQuorum() && r.IsLeader()): // no successor could be elected
		s.done.set()
	case r.IsLeader():
		if to := l.successor(); to == 0 {
			s.done.set()
		} else if err := r.Transfer(to); err != nil {
			l.log.Debug("leadership transfer failed", "err", err)
			s.done.set()
		}
	case l.cfg.Data == "" && !s.settled && slices.Contains([]string{"observer", "learner", "joining"}, l.role()):
		members := len(r.Configuration().Members)
		if members < s.members {
			s.advanced.set()
		}
		s.members = members
		if !s.asking {
			s.asking = true
			r.Submit(removal{l.Node, s}, wire.Request{Op: wire.OpMember, TimeoutMs: uint32(leaveWait.Milliseconds()), Payload: wire.AppendMemberChange(nil, nil, []raft.ID{l.id})})
		}
	case !s.asking:
		s.done.set()
	}
}

// successor returns the voter that a stopping leader transfers leadership to, or 0 if none is left.
// It prefers the most up-to-date one, and keeps its choice while that is reachable. A voter is
// chosen only once: if leadership comes back, that voter is probably stopping too, and the two
// would pass it back and forth until one of them exits.
func (l *loop) successor() raft.ID {
	s, status := l.leaving, l.replica.Status()
	voters := status.Config.Voters()
	var best raft.FollowerStatus
	for _, f := range status.Followers {
		if p := l.peers[f.ID]; !f.Alive || p == nil || !p.control.isOpen() || !slices.Contains(voters, f.ID) {
			continue
		}
		if s.offeredIn == status.Term && f.ID == s.offered[len(s.offered)-1] {
			return f.ID
		}
		if !slices.Contains(s.offered, f.ID) && (best.ID == 0 || f.Match > best.Match) {
			best = f
		}
	}
	if best.ID != 0 {
		s.offered, s.offeredIn = append(s.offered, best.ID), status.Term
	}
	return best.ID
}

// removal is the Replier of a node's request for its own removal. Any goroutine may call Reply.
type removal struct {
	node    *Node
	leaving *leaving
}

func (r removal) Reply(_ uint64, result []byte) {
	d := codec.NewDecoder(result)
	res, err := command.DecodeResult(&d)
	// Removing a member twice does no harm, so an unknown outcome is retried too.
	retry := err == nil && (res.Code.Repeatable() || res.Code == command.CodeTimeout)
	r.node.inbox.do(func(*loop) { r.leaving.asking, r.leaving.settled = false, !retry })
}
