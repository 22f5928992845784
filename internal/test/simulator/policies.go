package main

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// policies is the part of a profile that exercises the leader's policies.
type policies struct {
	CallTime   time.Duration // the longest simulated execution time reported for a group of calls
	Priorities int           // number of distinct leader priorities
	Expect     int           // the Expect setting of joining members
	DeadAfter  int64         // the dead_after setting in seconds; 0 means the default, which is longer than any run
	// Unattended makes the simulated operator do less. The autopilot must replace a member
	// that returns under the same name, and learners stay unpromoted during the fault
	// phase.
	Unattended bool
	WrongClock time.Duration // clock error of one initial member
}

const year = 365 * 24 * time.Hour

func (p *profile) drawPolicies(r *rand.Rand) {
	p.policies = policies{
		CallTime:   pick[time.Duration](r, 0, 0, 1, 40) * time.Millisecond,
		Priorities: pick(r, 1, 1, 1, 3),
		Expect:     pick(r, 0, 0, 3, 5),
		DeadAfter:  pick[int64](r, 0, 1, 1),
		Unattended: r.IntN(2) == 0,
	}
	if p.Voters >= 3 && p.RemoveEvery == 0 { // the member with the wrong clock never becomes the only voter
		p.WrongClock = pick(r, 0, 0, year, -year)
	}
	if p.Unattended && p.DeadAfter != 0 && p.Voters >= 3 && p.Voters < membersMax { // add a spare member, and pause nodes for longer than DeadAfter
		p.Joiners = max(p.Joiners, 1)
		p.Expect = 0
		p.PauseEvery = 3 * time.Second
	}
}

// placementTime is how long leadership may take to reach the preferred voter. A leader whose entries stalled
// declines it for ten minutes, on a clock that may be a tenth slow. That also covers twice the longest
// backoff, which a transfer needs if it began under faults.
const placementTime = 12 * time.Minute

func (m *member) configurePolicies(c *replica.Config) {
	w := m.w
	c.Priority = m.priority
	if !m.founder && m.life == 1 {
		c.Expect = w.profile.Expect
	}
	c.Stopwatch = func(int, luafsm.Charges) int64 { return int64(w.between(0, w.profile.CallTime)) }
}

// acted traces, counts and checks the actions of a leader's policies.
func (m *member) acted(out *replica.Output) {
	for _, action := range out.Actions {
		s := &m.w.stats
		m.w.log("%v is %s", m, action)
		switch verb, _, _ := strings.Cut(action, " "); verb {
		case "replacing":
			s.AutoReplaced++
		case "demoting":
			s.AutoSwapped++
		case "promoting":
			s.AutoPromoted++
		default:
			continue
		}
		m.w.harmless(m, action)
	}
}

// harmless checks a membership change made by the autopilot. The change must not reduce the
// number of voters, or alter the role of an observer or a live voter.
func (w *world) harmless(l *member, action string) {
	was, now := l.config, l.Configuration()
	if len(now.Voters()) < len(was.Voters()) {
		w.fail(autopilotSafe, "%v is %s: {%v} has fewer voters than {%v}", l, action, now, was)
	}
	for _, c := range was.Members {
		after, _ := now.Member(c.ID)
		responds := c.ID == l.id || slices.ContainsFunc(l.Status().Followers, func(f raft.FollowerStatus) bool { return f.ID == c.ID && f.Alive })
		if after.Role != c.Role && (c.Role == raft.Observer || (c.Role == raft.Voter && responds)) {
			w.fail(autopilotSafe, "%v is %s: %v was a %v that responds or an observer", l, action, c.ID, c.Role)
		}
	}
}

// leftToAutopilot reports whether the operator should leave a member to the autopilot. If
// the autopilot then fails to replace a voter, the members never converge.
func (w *world) leftToAutopilot(config raft.Configuration, c raft.Member) bool {
	if !w.profile.Unattended || w.history.version < 2 {
		return false
	}
	hasNamesake := func(role raft.Role) bool {
		return slices.ContainsFunc(config.Members, func(x raft.Member) bool { return x.Role == role && x.Name == c.Name })
	}
	switch m := w.machines[c.ID]; {
	case c.Role == raft.Voter:
		return m.broken && (w.profile.Memory || hasNamesake(raft.Learner))
	case c.Role == raft.Learner && !m.broken && !m.gone:
		return w.faults || hasNamesake(raft.Voter)
	}
	return false
}

// vouchedFor checks that a leader's timestamp is not far in the future. At most one clock
// is off by more than a few minutes, so a majority should never confirm a timestamp that
// far ahead.
func (w *world) vouchedFor(l *member, clock int64) {
	if l.skew > year/2 {
		w.stats.WrongLeaders++
	}
	if ahead := time.Duration(clock-wallStart)*time.Millisecond - w.Now; ahead > time.Hour {
		w.fail(clockVouched, "%v stamps a time that is %v ahead", l, ahead)
	}
}

// isAutopilots reports whether the autopilot issued cmd. The model skips such commands.
func isAutopilots(cmd []byte) bool {
	h, _, err := command.Split(cmd)
	_, _, demoted := command.DecodeDemoted(cmd)
	return demoted || (err == nil && h.Kind == command.Setting && h.Serial == 0)
}

// placed waits until no voter has a higher priority than the leader.
func (w *world) placed() {
	for end := w.Now + placementTime; w.Now < end; w.runUntil(w.Now + time.Second) {
		l := w.leader()
		if l == nil {
			continue
		}
		best := l
		for _, id := range l.Configuration().Voters() {
			if m := w.machines[id]; m.priority > best.priority {
				best = m
			}
		}
		if best == l {
			return
		}
		w.stats.AwaitedPlacement++
	}
	w.fail(leaderPlaced, "%v still leads %s after the last fault", w.leader(), placementTime)
}
