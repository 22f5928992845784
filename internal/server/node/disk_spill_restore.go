package node

import (
	"io"
	"sync"

	"github.com/syncsh/syncsh/internal/server/scratch"
	"github.com/syncsh/syncsh/internal/sleep"
)

// A firstRestore is the restore of the node's own snapshot at startup.
type firstRestore struct {
	resumeCollector func() // may be called repeatedly
}

// beginFirstRestore pauses the garbage collector if there is a snapshot, since a restore keeps nearly all that it
// allocates. The pause lasts until end is called, or until the state spills.
func (n *Node) beginFirstRestore(hasSnapshot bool) (end func()) {
	resume := func() {}
	if n.cfg.PauseCollector != nil && hasSnapshot {
		resume = sync.OnceFunc(n.cfg.PauseCollector())
	}
	n.spill.first = &firstRestore{resumeCollector: resume}
	return func() {
		resume()
		n.spill.first = nil
		if n.scratch != nil {
			n.measureHistory() // for the first report
		}
	}
}

// guardRestore implements replica.Store.Guard.
func (n *Node) guardRestore(dump io.Reader) (guarded io.Reader, done func()) {
	if n.scratch == nil {
		return dump, func() {}
	}
	n.spill.restoring.Store(true)
	guarded = n.scratch.Guard(dump, n.budget.State/unspilledShare)
	if n.spill.first != nil {
		guarded = &spaceWaiter{Reader: guarded, node: n}
	}
	return guarded, func() { n.spill.restoring.Store(false) }
}

// A spaceWaiter makes the first restore wait for disk space. The scratch file of the last run has vanished, and another
// file may have taken its place. A node that waits keeps what it has got, whereas one that exits gives that up again.
type spaceWaiter struct {
	io.Reader
	node  *Node
	polls int
}

// pollsPerReminder repeats the log line about once a minute.
const pollsPerReminder = 60

func (w *spaceWaiter) Read(p []byte) (int, error) {
	n := w.node
	for {
		read, err := w.Reader.Read(p)
		if !scratch.LacksSpace(err) {
			return read, err
		}
		if w.polls%pollsPerReminder == 0 {
			n.log.Error("waiting for disk space to load the snapshot; free up space, and the node continues by itself",
				"dir", n.cfg.Data, "scratch_bytes", n.scratch.Usage().Allocated, "free_bytes", n.dir.FreeBytes())
		}
		w.polls++
		if !sleep.For(n.ctx, scratchTidyEvery) {
			return read, err
		}
		n.scratch.Tidy()
	}
}
