package replica

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/raft"
)

// This file decides which membership change the autopilot makes next. The decision is a
// pure function of a roster; membership.go builds the roster and proposes the change.
//
// No change lowers fault tolerance. A voter loses its vote only if it is down, and only in
// the same step in which a healthy learner gains one. An observer that stays down expires,
// and joins again if it returns.

const (
	// A learner replaces a voter with the same name once the voter has been down, and the
	// learner healthy, for replaceAfterMs. The wait is short because reusing a name shows
	// that a replacement is intended.
	replaceAfterMs = 500
	// stableAfterMs is how long a learner must be healthy before an ordinary promotion.
	stableAfterMs = 3000
	// removeAfterMs is how long a demoted voter may be down before it is removed.
	removeAfterMs = 3 * 24 * 3600 * 1000
)

// A roster describes the cluster's members and settings to nextChange.
type roster struct {
	voters      int // target number of voters
	deadAfterMs int64
	upgrading   bool // the leader supports a newer machine version than the active one
	members     []memberCondition
}

// A memberCondition records how long a member has been in each condition. A duration is 0 if the
// condition does not currently hold.
type memberCondition struct {
	raft.Member
	priority  int
	tooSmall  bool  // for the state; see capacity.go
	healthyMs int64 // responding, caught up and without a fault
	downMs    int64 // not responding to this leader
	demotedMs int64 // demoted by the autopilot, and not back since
}

// nextChange returns the change to make now and its description. The description is empty
// if there is nothing to do.
func nextChange(r roster) (raft.ConfigChange, string) {
	var voters, learners []memberCondition
	for _, m := range r.members {
		switch m.Role {
		case raft.Voter:
			voters = append(voters, m)
		case raft.Learner:
			learners = append(learners, m)
		}
	}
	for _, v := range voters {
		for _, l := range learners {
			if l.Name == v.Name && l.Name != "" && !l.tooSmall && min(v.downMs, l.healthyMs) >= replaceAfterMs {
				return raft.ConfigChange{Remove: []raft.ID{v.ID}, Promote: []raft.ID{l.ID}},
					fmt.Sprintf("replacing voter %s (%v), which is down, with the new node of that name (%v)", v.Name, v.ID, l.ID)
			}
		}
	}

	if stable := stableLearners(learners); len(stable) > 0 {
		best := stable[0]
		dead := slices.MaxFunc(voters, func(a, b memberCondition) int { return cmp.Compare(a.downMs, b.downMs) })
		if dead.downMs >= r.deadAfterMs {
			return raft.ConfigChange{Demote: []raft.ID{dead.ID}, Promote: []raft.ID{best.ID}},
				fmt.Sprintf("demoting %s, which has been down for %d s, and promoting %s", dead.Name, dead.downMs/1000, best.Name)
		}
		// An even number of voters tolerates no more failures than the odd number below it,
		// yet has one more node that can fail. So an even number is allowed only if it is
		// the target or an intermediate step.
		if n := len(voters) + 1; n == r.voters || (n < r.voters && (n%2 == 1 || len(stable) > 1)) {
			return raft.ConfigChange{Promote: []raft.ID{best.ID}}, fmt.Sprintf("promoting %s to voter; the cluster will have %d voters (target: %d)", best.Name, n, r.voters)
		}
	}

	for _, l := range learners {
		// Remove a demoted voter that is still down once a healthy node has taken its name.
		replaces := func(m memberCondition) bool { return m.Name == l.Name && m.Name != "" && m.healthyMs >= replaceAfterMs }
		if l.demotedMs > 0 && l.downMs >= replaceAfterMs && slices.ContainsFunc(r.members, replaces) {
			return raft.ConfigChange{Remove: []raft.ID{l.ID}}, fmt.Sprintf("removing %s (%v) because a new node has taken its name", l.Name, l.ID)
		}
		// After a cluster-wide outage, give the learner deadAfterMs to return, like a
		// voter.
		if l.demotedMs >= removeAfterMs && l.downMs >= r.deadAfterMs {
			return raft.ConfigChange{Remove: []raft.ID{l.ID}}, fmt.Sprintf("removing %s, which has not come back since it was demoted", l.Name)
		}
	}
	// Don't expire observers while an upgrade is pending. Removing the last member with the
	// old build would allow the upgrade, which can't be undone.
	if o, ok := longestDown(r.members, r.deadAfterMs); ok && !r.upgrading {
		return raft.ConfigChange{Expire: []raft.ID{o.ID}}, fmt.Sprintf("expiring observer %s, which has been down for %d s", o.Name, o.downMs/1000)
	}
	return raft.ConfigChange{}, ""
}

// longestDown returns the observer that has been down longest, provided that it has been
// down for at least leastMs.
func longestDown(members []memberCondition, leastMs int64) (observer memberCondition, ok bool) {
	for _, m := range members {
		if m.Role == raft.Observer && m.downMs >= leastMs && m.downMs > observer.downMs {
			observer, ok = m, true
		}
	}
	return observer, ok
}

// stableLearners returns the learners that may be promoted, the best one first.
func stableLearners(learners []memberCondition) []memberCondition {
	stable := slices.DeleteFunc(slices.Clone(learners), func(l memberCondition) bool { return l.healthyMs < stableAfterMs || l.tooSmall })
	slices.SortStableFunc(stable, func(a, b memberCondition) int {
		return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(b.healthyMs, a.healthyMs))
	})
	return stable
}
