package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// spaceEveryMs is how often the driver looks whether the disk has space for the log.
const spaceEveryMs = 1000

// Full is why the local disk has no space for more log than the present segment
// takes; nil while it has. What is left is kept for votes and what little else must
// be stored: entries of a leader are not taken, as if they were lost on the way, but
// for the one that begins its term. Reads, votes and changes of members and
// leadership go on.
func (r *Replica) Full() error { return r.full }

// Refuse has callers told this, if the member leads, instead of their calls being
// taken: the disks of others are full. Empty: they are taken again.
func (r *Replica) Refuse(why string) { r.othersFull = why }

// Refusal is what callers are told instead of their calls being taken; empty while
// they are.
func (r *Replica) Refusal() string {
	if r.full == nil {
		return r.othersFull
	}
	if errors.Is(r.full, persist.ErrMissing) {
		return fmt.Sprintf("the data directory of %s was deleted or is incomplete; nothing happened", r.cfg.Self.Name)
	}
	return fmt.Sprintf("the disk of %s has no space for the log; nothing happened; free some, and the node resumes by itself", r.cfg.Self.Name)
}

// CheckFiles returns persist.ErrMissing while files that a restart needs are gone. The
// member then behaves as if its disk were full.
func (d *Driver) CheckFiles() error {
	if d.store.durability == Memory {
		return nil
	}
	err := d.store.dir.CheckFiles()
	if err != nil || errors.Is(d.full, persist.ErrMissing) {
		d.full = d.store.space()
	}
	return err
}

// noSpaceFor tells whether a peer's message is not taken for want of space, on disk
// or in memory. The leader goes on probing, and sends a snapshot if its log no longer reaches back.
// The first entry of a term is as small as the vote for its leader, which answers
// no read until it is committed (§6.4): a leader elected while the disks of a
// majority are full would answer none until one has space.
func (r *Replica) noSpaceFor(m *raft.Message) bool {
	return (r.full != nil || r.logFull()) && m.Kind == raft.MsgAppend && slices.ContainsFunc(m.Entries, func(e raft.Entry) bool { return e.Kind != raft.EntryNoop })
}

// refusedForSpace answers a call that the disks have no space for. The code is
// overloaded: nothing happened, and the same call may work later, at the same
// leader; another node would pass it on to that one.
func (r *Replica) refusedForSpace(t Ticket, op wire.Op) bool {
	if r.Refusal() == "" || op != wire.OpPropose && op != wire.OpDeploy {
		return false
	}
	r.fail(t, command.CodeOverloaded, r.Refusal())
	return true
}
