package node

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/server/watch"
	"github.com/syncsh/syncsh/raft"
)

// Lint finishes a dry run on a separate goroutine while calls continue.
func (e effects) Lint(d replica.DryRun) {
	e.n.group.Go(func() {
		host := trialHost{node: e.n, serial: d.Serial}
		d.Lint(&host)
		e.n.holders.queries.Add(-host.borrowed)
		e.n.inbox.do(func(l *loop) { l.replica.Tried(d) })
	})
}

// A trialHost implements replica.TrialHost. The fork of a slow trial counts as a query, and gives way to calls.
type trialHost struct {
	node     *Node
	serial   uint64 // of the dry run
	brake    brake
	borrowed int64
}

// errTrialMemory has a code that clients don't retry, since each attempt would fill the memory again.
var errTrialMemory = &command.Error{Code: command.CodeBudget, Message: command.NoMemoryForTrial}

func (h *trialHost) Pace(retained raft.Index, growing bool) error {
	n := h.node
	switch heap := n.cfg.Heap; {
	case n.ctx.Err() != nil:
		return watch.ErrStopping
	case n.applier.abandoned.Load() == h.serial:
		return replica.ErrAbandoned
	case n.outdated(retained):
		return errTrialMemory
	case growing && heap != nil && !heap.HasSpare():
		n.holders.queries.Shed()
		return errTrialMemory
	}
	return nil
}

func (h *trialHost) Lend(n int) error {
	h.brake.forBytes(n, h.node.cfg.Heap)
	if !h.node.holders.queries.Take(int64(n)) {
		return errQueriesBusy
	}
	h.borrowed += int64(n)
	return nil
}
