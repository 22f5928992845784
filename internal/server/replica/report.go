package replica

import (
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// Every member reports its condition to the leader several times a second. The leader's
// policies judge members by these reports and by what raft knows of them. A member that
// runs an older build sends none, so no policy ever picks it.

const (
	// reportEveryMs is how often a member reports. It also reports at once to a new leader.
	reportEveryMs = 200
	// reportFreshMs is how long a report counts.
	reportFreshMs = 2000
	// watchedSince is the machine version from which every leader can read Report.Watched.
	watchedSince = 3
	// observeTicks is how often the leader reviews the members and runs its policies.
	observeTicks = 5
	// lagMs: a member is caught up if it has applied what was committed one to two times
	// this long ago. Under load no member is ever level with the leader.
	lagMs = 1000
)

// reports is the part of a replica that sends reports or, as the leader, collects them.
type reports struct {
	sentAt  int64     // ms of ticks
	sentIn  raft.Term // the term whose leader has been sent one
	slow    bool      // see SetSlow
	watched bool      // see SetWatched

	quotaRetryAt int64 // ms of ticks; see deriveQuota

	// Since this member leads:
	members  map[raft.ID]*observed
	marks    [2]raft.Index // the commit index, sampled every lagMs; the older one first
	markedAt int64         // ms of ticks
}

// observed is what the leader knows about another member. Times are ms of ticks, so that
// a leader that was paused does not count the pause against anyone.
type observed struct {
	wire.Report
	reported   bool
	reportedAt int64
	clock      int64 // its wall clock minus the leader's monotonic clock, in ms

	aliveAt   int64 // when it last responded
	healthy   bool  // responds, is caught up and reports no fault
	healthyAt int64 // when healthy last changed
	offers    int   // of leadership, in this term
}

// SetSlow tells the replica whether its disk is much slower than those of the others.
// Leader placement skips it meanwhile.
func (r *Replica) SetSlow(slow bool) { r.reports.slow = slow }

// SetWatched tells the replica whether its node serves watches. The leader then announces each
// commit to it at once, which costs a message.
func (r *Replica) SetWatched(watched bool) { r.reports.watched, r.reports.sentIn = watched, 0 }

// report sends this member's report to the leader if one is due.
func (r *Replica) report() {
	s, leader := &r.reports, r.Leader()
	if leader == 0 || r.IsLeader() || s.sentIn == r.Term() && r.ran-s.sentAt < reportEveryMs {
		return
	}
	s.sentIn, s.sentAt = r.Term(), r.ran
	r.tell(leader, wire.PeerMessage{Report: &wire.Report{
		ClockMs: r.wall, Applied: r.applied.Index, Priority: r.cfg.Priority, Expect: r.expects(), Slow: s.slow, Memory: r.cfg.Memory,
		Faulty:  r.full != nil || r.consistency.diverged || r.Untrusted(),
		Watched: s.watched && r.applied.Version >= watchedSince,
	}})
}

// stepReport takes a member's report, and responds with the time: see queryclock.go.
func (r *Replica) stepReport(from raft.ID, report *wire.Report) {
	r.leadChanged()
	if _, member := r.Configuration().Member(from); !member || !r.IsLeader() {
		return
	}
	r.raft.AnnounceCommits(from, report.Watched)
	o := r.observed(from)
	o.Report, o.reported, o.reportedAt = *report, true, r.ran
	if o.clock = report.ClockMs - int64(r.mono); r.clocks.mayJump {
		r.compareClocks()
	}
	if c, ok := r.announcement(); ok {
		r.tell(from, wire.PeerMessage{Clock: &c})
	}
}

func (r *Replica) observed(id raft.ID) *observed {
	o := r.reports.members[id]
	if o == nil {
		if r.reports.members == nil {
			r.reports.members = map[raft.ID]*observed{}
		}
		o = &observed{aliveAt: r.ran, healthyAt: r.ran}
		r.reports.members[id] = o
	}
	return o
}

// tickPolicies reports to the leader or, as the leader, reviews the members and acts.
func (r *Replica) tickPolicies() {
	r.leadChanged()
	r.report()
	r.noteLeader()
	// Until an entry of its term is committed, a leader does not know what "caught up" is.
	if !r.IsLeader() || r.emittedTerm != r.Term() || r.ran/r.cfg.TickMs%observeTicks != 0 {
		return
	}
	r.observe()
	r.compareClocks()
	r.deriveQuota()
	r.steer()
	r.placeLeader()
}

// observe updates the leader's view of the other members.
func (r *Replica) observe() {
	s, status := &r.reports, r.raft.Status()
	if s.marks[0] == 0 {
		s.marks, s.markedAt = [2]raft.Index{status.Commit, status.Commit}, r.ran
	} else if r.ran-s.markedAt >= lagMs {
		s.marks, s.markedAt = [2]raft.Index{s.marks[1], status.Commit}, r.ran
	}
	for id := range s.members {
		if _, member := status.Config.Member(id); !member {
			delete(s.members, id)
		}
	}
	for _, f := range status.Followers {
		o := r.observed(f.ID)
		if f.Alive {
			o.aliveAt = r.ran
		}
		healthy := f.Alive && o.reported && r.ran-o.reportedAt < reportFreshMs && !o.Faulty && min(f.Match, o.Applied) >= s.marks[0]
		if healthy != o.healthy {
			o.healthy, o.healthyAt = healthy, r.ran
		}
	}
}
