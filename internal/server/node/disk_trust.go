package node

import (
	"errors"
	"io/fs"
	"strings"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
)

// asyncFile contains the host's boot id. It exists whenever acknowledged entries might not
// be on disk: in async mode, and after a crash until the node has caught up. If the leader has shown
// that entries are missing, it contains entriesLost instead, which is no boot's id.
const (
	asyncFile   = "async"
	entriesLost = "lost\n"
)

// MayLackEntries reports whether a data directory's log may be missing acknowledged entries
// because the host crashed while the node ran in async mode, or because a leader said so. A changed
// boot id indicates a host crash. If only the process crashes, nothing is lost, since the operating
// system has the data.
func MayLackEntries(readNote func(name string) ([]byte, error)) bool {
	was, err := readNote(asyncFile)
	if errors.Is(err, fs.ErrNotExist) {
		return false
	}
	now := bootID()
	return err != nil || now == "" || strings.TrimSpace(string(was)) != now
}

// distrust reports whether raft must treat the log as possibly incomplete. A sole voter has
// no leader to recover from, so it accepts the loss, which async mode allows.
func (n *Node) distrust(rec *persist.Recovered) bool {
	if !MayLackEntries(n.dir.ReadNote) {
		return false
	}
	if rec.Configuration().OnlyVoter(n.id) {
		n.alarm(wire.AlarmCallsLost, "the host crashed; calls acknowledged shortly before the crash may be lost")
		return false
	}
	n.log.Warn("the log may be missing acknowledged entries, because the host crashed or the data directory was put back; this node will not vote until a leader has restored them. If a majority of the voters log this warning, no leader can be elected: see 'syncsh recover --help'")
	return true
}

// markTrusted writes the current boot id to asyncFile, or removes the file if the node is
// not in async mode. It must not be called while the log may be incomplete, because the
// next restart must still find the old boot id.
//
// Without the file, a host crash would lose entries unnoticed. So if the disk has no room for it,
// the node syncs every write until a retry succeeds.
func (l *loop) markTrusted() error {
	if l.cfg.Durability != "async" {
		return l.unmark()
	}
	now := bootID() + "\n"
	if was, err := l.dir.ReadNote(asyncFile); err == nil && string(was) == now && !l.unmarked {
		return nil
	}
	err := l.ownDir().WriteNote(asyncFile, []byte(now))
	l.unmarked = errors.Is(err, persist.ErrNoSpace)
	l.store.ForceSync(l.unmarked)
	if l.unmarked {
		return nil
	}
	return err
}

// unmark removes asyncFile. The whole log must be on disk.
func (l *loop) unmark() error { return l.ownDir().RemoveNote(asyncFile) }

// recordLoss stores that the leader has found entries missing from the log. The leader forgets the
// node's acknowledgements once the node responds, so it could not say so again after a restart.
func (l *loop) recordLoss() {
	if l.distrusted || !l.replica.Untrusted() {
		return
	}
	l.distrusted = true
	if err := l.ownDir().WriteNote(asyncFile, []byte(entriesLost)); err != nil {
		l.log.Error("could not record that the log lacks acknowledged entries; don't restart this node until it has caught up", "err", err)
	}
}

// watchTrust marks the log as trusted once the leader has resent any missing entries.
func (l *loop) watchTrust() error {
	if l.unmarked && !l.distrusted && l.replica.Full() == nil && l.ticks%spaceTicks == 0 {
		return l.markTrusted()
	}
	if !l.distrusted || l.replica.Status().Untrusted {
		return nil
	}
	if l.replica.Full() != nil {
		return nil // entries may still be unwritten
	}
	l.distrusted = false
	if err := l.store.Sync(); err != nil {
		return err
	}
	return l.markTrusted()
}
