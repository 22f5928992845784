package node

import (
	"errors"
	"net"
	"time"

	"github.com/syncsh/syncsh/raft"
)

// A node learns that its state has diverged only at the next comparison of digests. A backup that left it
// before then would restore the wrong state, and nothing would mark it. So a backup waits for that comparison.

const (
	// agreementWait bounds that wait. Without a decision, an unconfirmed backup is better than none.
	agreementWait = 5 * time.Second
	agreementPoll = 20 * time.Millisecond
)

var errDivergedBackup = errors.New("the snapshot was discarded, because this node's state has diverged")

// A verdict is what the comparisons of digests say about a backup.
type verdict int

const (
	pending verdict = iota
	usable
	diverged
)

// awaitAgreement waits until a majority of the voters has confirmed the state at or after a backup's index.
// It fails if the node has diverged since the backup was requested, when it had diverged so many times.
func (n *Node) awaitAgreement(index raft.Index, divergences uint64) error {
	for deadline := time.Now().Add(agreementWait); time.Now().Before(deadline); time.Sleep(agreementPoll) {
		response := make(chan verdict, 1)
		n.inbox.do(func(l *loop) { response <- l.judgeBackup(index, divergences) })
		select {
		case v := <-response:
			if v == diverged {
				return errDivergedBackup
			}
			if v == usable {
				return nil
			}
		case <-n.ctx.Done():
			return net.ErrClosed
		}
	}
	return nil
}

func (l *loop) judgeBackup(index raft.Index, divergences uint64) verdict {
	switch c := l.replica.Consistency(); {
	case c.Diverged || c.Count != divergences: // a repair may take less time than a snapshot
		return diverged
	case c.Agreed >= index:
		return usable
	case c.Undecided || l.replica.Configuration().OnlyVoter(l.id): // nobody can decide
		return usable
	}
	return pending
}
