package node

import (
	"cmp"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
)

// snapshot handles a client's request for a snapshot. It first issues a read, so that the
// snapshot includes every acknowledged call. The read gets half of the request's time.
//
// If the request has no timeout, the read gets half of the default timeout, and the snapshot gets the
// longest one. A node that has applied nothing keeps the default, since it would only wait for a leader.
func (l *loop) snapshot(to replica.Replier, req wire.Request) {
	timeoutMs := min(cmp.Or(req.TimeoutMs, replica.TimeoutDefaultMs), replica.TimeoutMaxMs)
	if req.TimeoutMs == 0 && l.replica.Applied().Index > 0 {
		req.TimeoutMs = replica.TimeoutMaxMs
	}
	if req.Mode == wire.Stale {
		l.replica.Submit(to, req)
		return
	}
	l.replica.Submit(&snapshotAfterRead{l.Node, to, req, l.replica.Ticket(to, req).Deadline},
		wire.Request{Op: wire.OpQuery, TimeoutMs: max(timeoutMs/2, 1), Payload: command.AppendSettings(nil)})
}

// snapshotAfterRead is the Replier of the read that precedes a snapshot.
type snapshotAfterRead struct {
	node     *Node
	to       replica.Replier
	req      wire.Request
	deadline int64 // of req, on the replica's clock
}

// Reply requests the snapshot even if the read failed: unlike a backup, a snapshot is also
// useful on a node that has no leader.
func (s *snapshotAfterRead) Reply(uint64, []byte) {
	s.node.inbox.do(func(l *loop) {
		s.req.TimeoutMs = uint32(max(s.deadline-l.replica.Clock(), 1))
		l.replica.Submit(s.to, s.req)
	})
}
