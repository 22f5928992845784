package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

func TestNextChange(t *testing.T) {
	const minute = 60_000
	up := func(name string, role raft.Role) memberCondition {
		return memberCondition{Name: name, Role: role, healthyMs: minute}
	}
	down := func(name string, role raft.Role, ms int64) memberCondition {
		return memberCondition{Name: name, Role: role, downMs: ms}
	}
	with := func(s memberCondition, change func(*memberCondition)) memberCondition { change(&s); return s }
	a, b, c, spare := up("a", raft.Voter), up("b", raft.Voter), up("c", raft.Voter), up("d", raft.Learner)
	dead, fresh := down("c", raft.Voter, 5*minute), func(s *memberCondition) { s.healthyMs = replaceAfterMs }
	demoted := func(ms int64) func(*memberCondition) { return func(s *memberCondition) { s.demotedMs = ms } }
	for _, c := range []struct {
		name         string
		targetVoters int
		members      []memberCondition // each member's role and health; the ids are 1, 2, ... in this order
		want         string            // three lists of ids: the members to promote, to demote and to remove
	}{
		{"a spare stays a learner", 3, []memberCondition{a, b, c, spare}, "[] [] []"},
		{"a namesake replaces a voter", 3, []memberCondition{a, b, down("c", raft.Voter, 600), with(up("c", raft.Learner), fresh)}, "[4] [] [3]"},
		{"before any spare", 3, []memberCondition{a, b, dead, spare, up("c", raft.Learner)}, "[5] [] [3]"},
		{"not one that is up", 3, []memberCondition{a, b, c, up("c", raft.Learner)}, "[] [] []"},
		{"not before it has caught up", 3, []memberCondition{a, b, dead, down("c", raft.Learner, 0)}, "[] [] []"},
		{"never an observer", 5, []memberCondition{a, b, dead, up("c", raft.Observer), up("e", raft.Observer)}, "[] [] []"},
		{"a dead voter swaps", 3, []memberCondition{a, b, dead, spare}, "[4] [3] []"},
		{"not early", 3, []memberCondition{a, b, down("c", raft.Voter, 5*minute-1), spare}, "[] [] []"},
		{"not with an unstable learner", 3, []memberCondition{a, b, dead, with(spare, fresh)}, "[] [] []"},
		{"with the highest priority", 3, []memberCondition{a, b, dead, spare, with(up("e", raft.Learner), func(s *memberCondition) { s.priority = 1 })}, "[5] [3] []"},
		{"without a learner it stays", 3, []memberCondition{a, b, down("c", raft.Voter, 2*removeAfterMs)}, "[] [] []"},
		{"one does not grow to two on the way to three", 3, []memberCondition{a, spare}, "[] [] []"},
		{"unless the third is ready", 3, []memberCondition{a, spare, up("e", raft.Learner)}, "[2] [] []"},
		{"or two is the target", 2, []memberCondition{a, spare}, "[2] [] []"},
		{"two grow to three on the way to five", 5, []memberCondition{a, b, spare}, "[3] [] []"},
		{"a lower target demotes nobody", 1, []memberCondition{a, b, c}, "[] [] []"},
		{"a demoted voter is removed", 3, []memberCondition{a, b, c, with(down("d", raft.Learner, 5*minute), demoted(removeAfterMs))}, "[] [] [4]"},
		{"not early", 3, []memberCondition{a, b, c, with(down("d", raft.Learner, 5*minute), demoted(removeAfterMs-1))}, "[] [] []"},
		{"not just after an outage", 3, []memberCondition{a, b, c, with(down("d", raft.Learner, minute), demoted(removeAfterMs))}, "[] [] []"},
		{"at once if its name is taken", 3, []memberCondition{a, b, c, with(down("d", raft.Learner, minute), demoted(1)), spare}, "[] [] [4]"},
		{"and no other learner", 3, []memberCondition{a, b, c, down("d", raft.Learner, 2*removeAfterMs)}, "[] [] []"},
	} {
		for i := range c.members {
			c.members[i].ID = raft.ID(i + 1)
		}
		change, _ := nextChange(roster{voters: c.targetVoters, deadAfterMs: 5 * minute, members: c.members})
		if got := fmt.Sprintf("%d %d %d", change.Promote, change.Demote, change.Remove); got != c.want {
			t.Errorf("%s: promote, demote, remove %s, want %s", c.name, got, c.want)
		}
	}
}

// The autopilot promotes, demotes and removes members automatically. Starting from any random set
// of members, it must stop making changes after a few steps. No change may lower the cluster's
// fault tolerance, and the only change allowed to an observer is to remove it once it is dead.
func TestNextChangeNeverHarms(t *testing.T) {
	faultTolerance := func(r roster) int {
		voters, up := 0, 0
		for _, m := range r.members {
			if m.Role == raft.Voter {
				voters++
				if m.downMs == 0 {
					up++
				}
			}
		}
		return up - voters/2 - 1
	}
	rng, changes := rand.New(rand.NewPCG(1, 2)), 0
	for range 5000 {
		r := roster{voters: 1 + rng.IntN(7), deadAfterMs: 5000, members: []memberCondition{{ID: 1, Role: raft.Voter}}}
		for i := range rng.IntN(9) {
			m := memberCondition{ID: raft.ID(i + 2), Role: raft.Voter + raft.Role(rng.IntN(3)), Name: fmt.Sprint(rng.IntN(8))}
			ms := rng.Int64N(10_000)
			if rng.IntN(3) == 0 {
				m.downMs, m.demotedMs = ms, rng.Int64N(2*removeAfterMs)
			} else {
				m.healthyMs = ms
			}
			r.members = append(r.members, m)
		}
		for steps := 0; ; steps++ {
			change, what := nextChange(r)
			if what == "" {
				break
			}
			changes++
			next := r
			next.members = nil
			for _, m := range r.members {
				if m.Role == raft.Observer && slices.Contains(slices.Concat(change.Promote, change.Demote, change.Remove), m.ID) {
					t.Fatalf("%s in %+v", what, r)
				}
				if slices.Contains(change.Promote, m.ID) {
					m.Role = raft.Voter
				} else if slices.Contains(change.Demote, m.ID) {
					m.Role, m.demotedMs = raft.Learner, 0
				}
				if slices.Contains(change.Expire, m.ID) && (m.Role != raft.Observer || m.downMs < r.deadAfterMs) {
					t.Fatalf("%s in %+v", what, r)
				}
				if !slices.Contains(slices.Concat(change.Remove, change.Expire), m.ID) {
					next.members = append(next.members, m)
				}
			}
			if faultTolerance(next) < faultTolerance(r) || steps > 20 {
				t.Fatalf("step %d: %s in %+v", steps, what, r)
			}
			r = next
		}
	}
	if changes < 1000 {
		t.Errorf("only %d changes were made", changes)
	}
}

// join starts a new member and adds it to the cluster as a learner. The member is configured
// (through Config.Expect) to expect a cluster with expectedVoters voters.
func (c *testCluster) join(name string, expectedVoters int) *member {
	c.t.Helper()
	m := &member{c: c, id: raft.ID(len(c.members) + 1), fs: persist.NewMemFS()}
	c.members = append(c.members, m)
	m.start(raft.Configuration{})
	m.r.cfg.Expect = expectedVoters
	c.tickUntil("the new member", func() bool {
		m.send(c.leader().id, wire.PeerMessage{Join: &raft.Member{ID: m.id, Role: raft.Learner, Name: name}})
		_, in := m.r.Committed().Member(m.id)
		return in
	})
	return m
}

func (c *testCluster) changeSetting(name string, value float64) {
	c.t.Helper()
	c.mustRequest(c.leader().id, wire.OpPropose, command.AppendSetting(nil, 0, 0, name, value))
}

// wantMembers advances time by the given number of seconds. It then checks that the committed
// configuration is wantConfig, and that the setting "voters" (the number of voters that the cluster
// aims for) is wantTargetVoters.
func (c *testCluster) wantMembers(seconds int, wantConfig string, wantTargetVoters float64) {
	c.t.Helper()
	c.tickN(seconds * ticksPerSecond)
	l := c.leader()
	d := codec.NewDecoder(c.mustRequest(l.id, wire.OpQuery, command.AppendSettings(nil)).Values)
	if err := d.FixedArray(1); err != nil {
		c.t.Fatal(err)
	}
	infos, err := command.DecodeSettingInfos(&d)
	if err != nil {
		c.t.Fatal(err)
	}
	target := infos[slices.IndexFunc(infos, func(s command.SettingInfo) bool { return s.Name == "voters" })].Value
	if got := l.r.Committed().String(); got != wantConfig || target != wantTargetVoters {
		c.t.Fatalf("{%s} with the target %v, want {%s} with %v", got, target, wantConfig, wantTargetVoters)
	}
}

func (c *testCluster) changeMembers(promote, remove []raft.ID) {
	c.t.Helper()
	c.mustRequest(c.leader().id, wire.OpMember, wire.AppendMemberChange(nil, promote, remove))
}

func TestTargetFollowsExpectAndTheOperator(t *testing.T) {
	c := newTestCluster(t, 1, 0)
	c.join("b", 0)
	c.wantMembers(5, "voters=1 learners=2", 1)
	c.join("c", 3)
	c.join("d", 3)
	c.wantMembers(5, "voters=1,2,3 learners=4", 3)
	c.changeMembers(nil, []raft.ID{3})
	// Removing a voter lowers the target number of voters to two. The learner "d" was configured to
	// expect three voters, but that must not raise the target again.
	c.wantMembers(5, "voters=1,2 learners=4 removed=3", 2)
	c.changeMembers([]raft.ID{4}, nil)
	c.wantMembers(1, "voters=1,2,4 removed=3", 3)
	c.changeMembers([]raft.ID{4}, []raft.ID{3}) // repeats a change that is already in effect
	c.wantMembers(1, "voters=1,2,4 removed=3", 3)
}

func TestNamesakeReplacesAVoter(t *testing.T) {
	c := newTestCluster(t, 1, 0)
	c.join("b", 3)
	old := c.join("c", 3)
	c.wantMembers(5, "voters=1,2,3", 3)
	c.changeSetting("autopilot", 0)
	old.down = true
	again := c.join("c", 3)
	c.wantMembers(5, "voters=1,2,3 learners=4", 3)
	if !again.r.AwaitsVote() {
		t.Error("the new member does not wait for its vote")
	}
	c.changeSetting("autopilot", 1)
	c.wantMembers(1, "voters=1,2,4 removed=3", 3)
	if again.r.AwaitsVote() {
		t.Error("the new voter still waits for its vote")
	}
}

// An observer that has been down for longer than the setting dead_after is removed from the
// cluster. It must be able to rejoin later with its old data.
func TestObserverExpires(t *testing.T) {
	c := newTestCluster(t, 1, 2)
	c.changeSetting("dead_after", 10)
	observer := c.member(2)
	observer.down = true
	c.wantMembers(9, "voters=1 observers=2,3", 1)
	c.wantMembers(3, "voters=1 observers=3", 1)
	c.inc(1)
	observer.start(raft.Configuration{})
	observer.r.cfg.Self.Role = raft.Observer
	c.tickUntil("its return", func() bool {
		if me := observer.r.JoinRequest(); me != nil {
			observer.send(1, wire.PeerMessage{Join: me})
		}
		return observer.r.Applied().Index == c.leader().r.Applied().Index
	})
	c.wantMembers(12, "voters=1 observers=2,3", 1)
	c.wantEqualStates()
}

func TestObserverDoesNotExpireDuringAnUpgrade(t *testing.T) {
	c := newTestCluster(t, 1, 1)
	c.changeSetting("dead_after", 10)
	c.member(2).down = true
	c.leader().r.cfg.Runs++
	c.wantMembers(15, "voters=1 observers=2", 1)
}

// When a cluster has the maximum number of members, a new node replaces the observer that has been
// down longest. If no observer is down, the node is told why it can't join.
func TestFullCluster(t *testing.T) {
	effort.Long(t)
	c := newTestCluster(t, 1, 127)
	l := c.leader()
	c.members = append(c.members, &member{c: c, id: 129, fs: persist.NewMemFS()})
	c.member(129).start(raft.Configuration{})
	if err := l.r.join(129, raft.Member{ID: 129, Role: raft.Learner}); !errors.Is(err, ErrClusterFull) {
		t.Errorf("while all respond: %v", err)
	}
	c.member(50).down = true
	c.tickN(ticksPerSecond)
	c.member(7).down = true
	c.tickN(2 * ticksPerSecond)
	c.join("new", 0)
	config := l.r.Committed()
	_, oldest := config.Member(50)
	if _, other := config.Member(7); oldest || !other || len(config.Removed) > 0 {
		t.Errorf("members: %v", config)
	}
}

// Followers normally learn of a commit from the next heartbeat. If a follower's clients have open
// watches, the leader must instead notify that follower immediately, so that it applies the call
// without delay.
func TestWatchedFollowerHearsOfCommits(t *testing.T) {
	c := newTestCluster(t, 3, 0)
	c.member(2).r.SetWatched(true)
	// Make member 2 the leader and then a follower again. It must still be notified of commits
	// afterwards.
	for _, ids := range [][2]raft.ID{{1, 2}, {2, 1}} {
		c.mustRequest(ids[0], wire.OpTransfer, wire.AppendTransfer(nil, ids[1]))
		c.tickN(ticksPerSecond)
	}
	res, _ := c.request(1, wire.Request{Op: wire.OpPropose, Payload: command.AppendCall(nil, 0, 0, "counter", "inc", nil)})
	if watched, other := c.member(2).r.Applied().Index, c.member(3).r.Applied().Index; uint64(watched) != res.Index || other >= watched {
		t.Errorf("after the call at %d, the watched follower is at %d and the other at %d", res.Index, watched, other)
	}
}

func TestDeadVoterIsDemotedThenRemoved(t *testing.T) {
	const dayMs = 24 * 3600 * 1000
	c := newTestCluster(t, 3, 0)
	c.join("spare", 3)
	c.changeSetting("dead_after", 10)
	c.member(3).down = true
	c.wantMembers(9, "voters=1,2,3 learners=4", 3)
	c.wantMembers(3, "voters=1,2,4 learners=3", 3)

	// The demoted member comes back with its data. It must remain a learner, available to replace a
	// voter later.
	c.member(3).start(raft.Configuration{})
	c.wantMembers(3, "voters=1,2,4 learners=3", 3)
	if c.leader().r.Applied().Autopilot.Demoted != "" {
		t.Error("the demotion is still recorded")
	}
	c.member(2).down = true
	c.wantMembers(12, "voters=1,3,4 learners=2", 3)

	// A demoted member that stays down is removed after three days. Advance the time by two days
	// and then by one more, and snapshot and restart the other members after each step. The
	// restarts must not reset the three-day countdown.
	for _, step := range []struct {
		advanceMs  int64
		wantConfig string
	}{{2 * dayMs, "voters=1,3,4 learners=2"}, {1 * dayMs, "voters=1,3,4 removed=2"}} {
		c.now += step.advanceMs
		for _, id := range []raft.ID{1, 3, 4} {
			c.member(id).r.Submit(c.member(id), wire.Request{ID: 1 << 40, Op: wire.OpSnapshot})
		}
		c.tickN(2)
		for _, id := range []raft.ID{1, 3, 4} {
			c.member(id).start(raft.Configuration{})
		}
		c.wantMembers(15, step.wantConfig, 3)
	}
	c.members = slices.Delete(c.members, 1, 2)
	c.wantEqualStates()
}
