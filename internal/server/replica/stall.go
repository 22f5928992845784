package replica

import (
	"fmt"

	"github.com/syncsh/syncsh/raft"
)

// An applier may stall while its member keeps replicating, for example if the host's Print function
// blocks. It also stalls during an entry that is expensive on every member. The two cases differ in
// whether the other members get past that entry. If they do, the stalled member sends its readers to
// them. A stalled leader also transfers leadership, because every call waits for its applier.

// SetStalledAt sets the index of the entry on which the applier has been stalled for seconds, or 0 if
// the applier is making progress. During a dry run, the index is that of the next entry; but see
// DryRunAwaited.
func (r *Replica) SetStalledAt(index raft.Index) { r.stalledAt = index }

// Stuck returns the reason why reads should use another member, if this member's applier is stalled on
// an entry that the leader has applied. Otherwise it returns "".
func (r *Replica) Stuck() string {
	if r.IsLeader() || r.stalledAt == 0 || r.leaderApplied < r.stalledAt {
		return ""
	}
	return fmt.Sprintf("%s is behind: its state machine stands still at index %d", r.cfg.Self.Name, r.stalledAt)
}

// relieveLeader transfers leadership if the applier is stalled on an entry that a voter applied a while
// ago. It prefers the voter with the highest priority.
func (r *Replica) relieveLeader() {
	if r.stalledAt == 0 {
		return
	}
	var to raft.Member
	var best *observation
	for _, m := range r.Configuration().Members {
		o := r.reports.members[m.ID]
		ineligible := m.Role != raft.Voter || o == nil || !o.healthy
		if ineligible || o.Applied < r.stalledAt || r.tickedMs-o.healthyAt < placeAfterMs {
			continue
		}
		if best == nil || o.Priority > best.Priority {
			to, best = m, o
		}
	}
	if best == nil || r.raft.Transfer(to.ID) != nil {
		return
	}
	best.healthyAt = r.tickedMs    // space out the attempts
	r.leaderApplied = best.Applied // so that readers are sent away before the new leader has reported
	r.note("the state machine stands still at index %d; transferring leadership to %s", r.stalledAt, to.Name)
}
