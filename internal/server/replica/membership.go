package replica

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// This file handles membership changes made by operators and by the autopilot, whose policy
// is in autopilot.go. The autopilot's settings and its record of demotions are replicated
// state (luafsm.Autopilot), so the autopilot is off until machine version 2 is active.

// pilot is the leader's local autopilot state.
type pilot struct {
	// The autopilot's replicated state is up to date once this index is applied. The index is that of this
	// term's first entry, or of the leader's last change to that state.
	awaited raft.Index
	voters  int // the last proposed number of voters; valid until the awaited index is applied
}

// ErrClusterFull is returned when a node asks to join a cluster that has no room.
var ErrClusterFull = fmt.Errorf("%w: the cluster has 128 members, and no observer is down; remove one with 'syncsh member remove'", raft.ErrBadConfig)

// makeRoom lets a member join a full cluster. It extends the change to also expire the
// observer that has been down longest, even if the autopilot is off.
func (r *Replica) makeRoom(change *raft.ConfigChange) bool {
	o, ok := longestDown(r.roster().members, r.ElectionTimeoutMs())
	if ok {
		change.Expire = []raft.ID{o.ID}
	}
	return ok
}

// submitMember proposes an operator's change. It omits parts that the autopilot or an
// earlier attempt has already done.
func (r *Replica) submitMember(t Ticket, payload []byte) {
	change, err := wire.DecodeMemberChange(payload)
	if err != nil {
		r.fail(t, command.CodeBadArgument, "member change: "+err.Error())
		return
	}
	before := r.Configuration()
	rest := remainingChange(change, before)
	if isEmpty(rest) && !isEmpty(change) {
		if isEmpty(remainingChange(change, r.config)) {
			r.reply(t, command.AppendOK(nil, uint64(r.applied.Index), nil))
		} else {
			r.fail(t, command.CodeOverloaded, raft.ErrConfigPending.Error())
		}
		return
	}
	if err := cmp.Or(r.checkSpaceFor(rest), r.checkCapacityFor(rest)); err != nil {
		r.fail(t, codeOf(err), err.Error())
		return
	}
	index, term, err := r.raft.ProposeConfig(rest)
	if err != nil {
		r.fail(t, codeOf(err), err.Error())
		return
	}
	r.pending = append(r.pending, inflight{first: index, last: index, term: term, tickets: []Ticket{t}})

	// Update the target number of voters, or the autopilot would undo the change.
	target := r.applied.Autopilot.Voters
	if r.applied.Index < r.pilot.awaited && r.pilot.voters != 0 {
		target = r.pilot.voters
	}
	was, now := len(before.Voters()), len(r.Configuration().Voters())
	grewPast := now > was && now > target
	shrankPast := now < was && now < target
	if target != 0 && (grewPast || shrankPast) {
		r.setTarget(now)
	}
}

// remainingChange returns the parts of an operator's change that c does not yet reflect. As an
// exception, if the change replaces a voter with another existing voter, the promotion is
// kept, so that raft rejects the change. Otherwise it would silently remove a voter.
func remainingChange(change raft.ConfigChange, c raft.Configuration) raft.ConfigChange {
	isVoter := func(id raft.ID) bool { return slices.Contains(c.Voters(), id) }
	change.Remove = slices.DeleteFunc(slices.Clone(change.Remove), func(id raft.ID) bool { return slices.Contains(c.Removed, id) })
	if !slices.ContainsFunc(change.Remove, isVoter) {
		change.Promote = slices.DeleteFunc(slices.Clone(change.Promote), isVoter)
	}
	return change
}

func isEmpty(change raft.ConfigChange) bool { return len(change.Promote)+len(change.Remove) == 0 }

func (r *Replica) setTarget(voters int) {
	r.proposeAutopilotCommand(command.AppendSetting(nil, 0, 0, "voters", float64(voters)))
	r.pilot.voters = voters
}

// proposeAutopilotCommand proposes a command that changes the autopilot's replicated state. The command
// bypasses admission, so that it directly follows the related membership change.
func (r *Replica) proposeAutopilotCommand(cmd []byte) {
	if r.Refusal() == "" {
		r.proposeEntry([]proposal{{payload: cmd}}, command.BatchHeadBytesMax+len(cmd)+5)
		r.pilot = pilot{awaited: r.raft.Status().LastIndex}
	}
}

// runAutopilot takes the autopilot's next step, if there is one.
func (r *Replica) runAutopilot() {
	if r.pilot.awaited == 0 {
		r.pilot.awaited = r.emitted
	}
	state := r.applied.Autopilot
	if !state.On || r.applied.Index < r.pilot.awaited || r.consistency.diverged {
		return
	}
	roster := r.roster()
	for _, m := range roster.members {
		if o := r.reports.members[m.ID]; o != nil && m.Role == raft.Learner && o.Expect > roster.voters && r.Refusal() == "" {
			r.noteAction("raising the voters setting to %d, as requested by the new node %s", o.Expect, m.Name)
			r.setTarget(o.Expect)
			return
		}
	}
	if change, what := nextChange(roster); what != "" {
		// Errors are temporary: another change is pending, or the learner is not ready.
		if _, _, err := r.raft.ProposeConfig(change); err == nil {
			r.noteAction("%s", what)
			for _, id := range change.Demote {
				r.proposeAutopilotCommand(command.AppendDemoted(nil, uint64(id), true))
			}
			return
		}
	}
	for id := range state.Demoted.All() {
		i := slices.IndexFunc(roster.members, func(m memberCondition) bool { return m.ID == id })
		if i < 0 || roster.members[i].Role != raft.Learner || roster.members[i].healthyMs > 0 {
			r.proposeAutopilotCommand(command.AppendDemoted(nil, uint64(id), false))
			return
		}
	}
}

func (r *Replica) roster() roster {
	state, config := r.applied.Autopilot, r.Configuration()
	out := roster{voters: r.votersTarget(), deadAfterMs: state.DeadAfterMs, upgrading: r.applied.Version < r.cfg.Runs}
	for _, m := range config.Members {
		s := memberCondition{Member: m, tooSmall: r.tooSmall(m.ID, 1)}
		if o := r.reports.members[m.ID]; o != nil {
			s.priority = o.Priority
			if o.healthy {
				s.healthyMs = r.tickedMs - o.healthyAt
			}
			s.downMs = r.tickedMs - o.aliveAt
		}
		for id, at := range state.Demoted.All() {
			if id == m.ID {
				s.demotedMs = r.logClock() - at
			}
		}
		out.members = append(out.members, s)
	}
	return out
}

// votersTarget returns the "voters" setting, or the current voter count if it is unset.
func (r *Replica) votersTarget() int {
	if n := r.applied.Autopilot.Voters; n != 0 {
		return n
	}
	return len(r.Configuration().Voters())
}

// requestedVoters returns the number of voters that this member requests in its reports. It returns
// 0 once the request has been met, so that it never overrides an operator's later change.
func (r *Replica) requestedVoters() int {
	if _, joined := r.config.Member(r.cfg.Self.ID); joined && r.applied.Index >= r.configIndex && r.votersTarget() >= r.cfg.Expect {
		r.cfg.Expect = 0
	}
	return r.cfg.Expect
}

// AwaitsVote reports whether this member is due to become a voter: either it is a learner
// with the same name as a voter, or its promotion is incomplete. While it waits, the
// cluster tolerates one failure fewer than the number of running nodes suggests.
func (r *Replica) AwaitsVote() bool {
	c := r.config
	me, _ := c.Member(r.cfg.Self.ID)
	if me.Role == raft.Voter {
		return c.Joint() && !slices.Contains(c.Outgoing, me.ID)
	}
	return me.Role == raft.Learner && slices.ContainsFunc(c.Members, func(m raft.Member) bool { return m.Role == raft.Voter && m.Name == me.Name })
}
