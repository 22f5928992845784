package replica

import (
	"fmt"

	"github.com/syncsh/syncsh/raft"
)

// An applier may stand still while its member keeps replicating, for example if the host's Print
// function blocks. It also does during an entry that is expensive on every member. The two differ in
// whether the others get past that entry. If they do, the member sends its readers to them, and a
// leader transfers leadership, because every call waits for its applier.

// SetStalledAt sets the index of the entry on which the applier has been standing for seconds, or 0
// if it is moving. During a dry run, that is the next entry; but see DryRunAwaited.
func (r *Replica) SetStalledAt(index raft.Index) { r.stalledAt = index }

// Stuck returns the reason why reads should use another member, or "" unless the leader has applied
// the entry on which this member's applier stands still.
func (r *Replica) Stuck() string {
	if r.IsLeader() || r.stalledAt == 0 || r.leaderAt < r.stalledAt {
		return ""
	}
	return fmt.Sprintf("%s is behind: its state machine stands still at index %d", r.cfg.Self.Name, r.stalledAt)
}

// relieveLeader transfers leadership if the applier stands still on an entry that a voter applied a
// while ago. It prefers the highest priority.
func (r *Replica) relieveLeader() {
	if r.stalledAt == 0 {
		return
	}
	var to raft.Member
	var best *observed
	for _, m := range r.Configuration().Members {
		o := r.reports.members[m.ID]
		ineligible := m.Role != raft.Voter || o == nil || !o.healthy
		if ineligible || o.Applied < r.stalledAt || r.ran-o.healthyAt < placeAfterMs {
			continue
		}
		if best == nil || o.Priority > best.Priority {
			to, best = m, o
		}
	}
	if best == nil || r.raft.Transfer(to.ID) != nil {
		return
	}
	best.healthyAt = r.ran    // space out the attempts
	r.leaderAt = best.Applied // so that readers are sent away before the new leader has reported
	r.note("the state machine stands still at index %d; transferring leadership to %s", r.stalledAt, to.Name)
}
