package replica

import (
	"errors"
	"fmt"
	"maps"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// JoinRequest returns the join request that this member should now send to all others, or
// nil.
//
// A member asks to join while its configuration does not include it, unless it was removed.
// It also asks while it knows no leader: the configuration that includes it may never have
// been committed, and then nobody would contact it. Finally, it asks while the configuration
// has an earlier address for it.
func (r *Replica) JoinRequest() *raft.Member {
	config, me := r.raft.Configuration(), r.cfg.Self
	listed, in := config.Member(me.ID)
	if (in && r.raft.Leader() != 0 && listed.Addr == me.Addr) || config.WasRemoved(me.ID) {
		return nil
	}
	if me.Role == raft.Voter {
		me.Role = raft.Learner // the member is promoted once it has caught up
	}
	return &me
}

// join adds a node as a learner or observer, or records a member's new address. The node retries
// until that has happened, so a temporary failure needs no response.
//
// The node is rejected if a live member has the same name. An unresponsive learner or
// observer with that name is replaced at once; an unresponsive voter stays until the
// autopilot replaces it.
func (r *Replica) join(from raft.ID, m raft.Member) error {
	if m.ID != from || (m.Role != raft.Learner && m.Role != raft.Observer) {
		return fmt.Errorf("node %v sent an invalid join request (id %v, role %d): %w", from, m.ID, m.Role, raft.ErrBadMessage)
	}
	if !r.IsLeader() {
		return nil
	}
	config := r.raft.Configuration()
	if _, in := config.Member(m.ID); in {
		r.recordAddress(m)
		return nil
	}
	change := raft.ConfigChange{Add: []raft.Member{m}}
	for _, known := range config.Members {
		switch {
		case m.Name == "" || known.Name != m.Name:
		case r.isResponding(known.ID):
			r.defendName(known, from)
			return nil
		case known.Role != raft.Voter:
			change.Remove = append(change.Remove, known.ID)
		}
	}
	if config.Full() && len(change.Remove) == 0 && !r.makeRoom(&change) {
		r.sendToPeer(from, wire.PeerMessage{JoinRefused: &wire.JoinRefused{}})
		return ErrClusterFull
	}
	_, _, err := r.raft.ProposeConfig(change)
	if errors.Is(err, raft.ErrConfigPending) || errors.Is(err, raft.ErrNotLeader) {
		return nil
	}
	return err
}

// defendName rejects a node that asks for a member's name, if that member has sent a message since the
// previous such request. A node gives up after a few rejections, so each rejection needs fresh
// evidence. Replica.isResponding is not enough: it is true for all members at the start of a term, and it
// counts ticks, which a leader misses while it waits for its disk.
func (r *Replica) defendName(owner raft.Member, against raft.ID) {
	if owner.ID == r.cfg.Self.ID || r.contested[owner.ID] {
		r.sendToPeer(against, wire.PeerMessage{JoinRefused: &wire.JoinRefused{By: owner.ID, Addr: owner.Addr}})
	}
	r.contested[owner.ID] = false
	config := r.raft.Configuration()
	maps.DeleteFunc(r.contested, func(id raft.ID, _ bool) bool {
		_, in := config.Member(id)
		return !in
	})
}

// noteSender records for defendName that a member is running.
func (r *Replica) noteSender(id raft.ID) {
	if _, isContested := r.contested[id]; isContested {
		r.contested[id] = true
	}
}

// recordAddress logs a member's address if the configuration has a different one, so that the members
// find each other after a restart. A cluster of one member needs no such entry.
func (r *Replica) recordAddress(m raft.Member) {
	config := r.raft.Configuration()
	if listed, in := config.Member(m.ID); !in || listed.Addr == m.Addr || len(config.Members) == 1 {
		return
	}
	// Errors are temporary, and the caller retries.
	if _, _, err := r.raft.ProposeConfig(raft.ConfigChange{Move: []raft.Member{m}}); err == nil {
		r.noteAction("recording the new address of %s: %s", m.Name, m.Addr)
	}
}
