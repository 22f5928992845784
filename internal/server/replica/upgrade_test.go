package replica

import (
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// upgradesProposed returns the state machine versions to which the replica has proposed upgrading
// the cluster since this method was last called.
func (o *testReplica) upgradesProposed() (versions []int) {
	o.t.Helper()
	o.ackAll(2)
	for _, w := range o.works {
		if w.Kind != WorkApply || w.Entry.Kind != raft.EntryBatch {
			continue
		}
		d := codec.NewDecoder(w.Entry.Data)
		head, err := command.DecodeBatchHead(&d)
		if err != nil {
			o.t.Fatal(err)
		}
		for range head.Count {
			b, err := d.Bytes()
			if err != nil {
				o.t.Fatal(err)
			}
			if to, ok := command.DecodeUpgrade(b); ok {
				versions = append(versions, to)
			}
		}
	}
	o.works = nil
	return versions
}

// tickAsLeader advances time by one tick and simulates member 2's responses, so that the replica
// keeps its majority and remains the leader.
func (o *testReplica) tickAsLeader() {
	o.t.Helper()
	o.tickN(1)
	for _, m := range o.messages {
		if m.To == 2 && m.Kind == raft.MsgHeartbeat {
			o.step(raft.Message{Kind: raft.MsgHeartbeatReply, From: 2, Term: m.Term, Stream: m.Stream, Round: m.Round})
		}
	}
	o.ackAll(2)
}

func (o *testReplica) deliverMachineVersion(from raft.ID, version int) {
	o.t.Helper()
	if err := o.r.Step(wire.PeerMessage{From: from, Runs: &wire.Runs{Machine: version}}, nil); err != nil {
		o.t.Fatal(err)
	}
}

func (o *testReplica) wantUpgrades(what string, ticks int, want ...int) {
	o.t.Helper()
	for range ticks {
		o.tickAsLeader()
	}
	got := o.upgradesProposed()
	for _, v := range got {
		if len(want) == 0 || v != want[0] {
			o.t.Errorf("%s: proposed %v, want %v", what, got, want)
			return
		}
	}
	if len(got) == 0 && len(want) > 0 {
		o.t.Errorf("%s: proposed none, want %v", what, want)
	}
}

// The leader may upgrade the cluster to a new state machine version only if every member has
// recently reported that its binary supports that version.
func TestUpgradeWaitsForAllMembers(t *testing.T) {
	o := newTestReplica(t, 3)
	o.r.cfg.Runs = 3
	o.becomeLeader()
	o.r.Done(Done{Applied: Applied{Index: o.r.Applied().Index, Version: 1, Usage: luafsm.Usage{Bytes: 128}}})
	o.upgradesProposed()

	o.wantUpgrades("nobody has said anything", 2*runsTicks)
	o.deliverMachineVersion(2, 3)
	o.wantUpgrades("one is silent", runsTicks)
	o.deliverMachineVersion(9, 3) // a report from a node that is not a member does not count
	o.wantUpgrades("a stranger", runsTicks)
	o.deliverMachineVersion(2, 3)
	o.deliverMachineVersion(3, 1)
	o.wantUpgrades("one runs an old program", runsTicks)
	o.deliverMachineVersion(2, 3)
	o.deliverMachineVersion(3, 2)
	o.wantUpgrades("all run 2", runsTicks, 2)
	o.r.Done(Done{Applied: Applied{Index: o.r.Applied().Index, Version: 2}})
	o.deliverMachineVersion(2, 3)
	o.deliverMachineVersion(3, 2)
	o.wantUpgrades("2 is in force", runsTicks)
	o.deliverMachineVersion(3, 3)
	for range runsFreshTicks + 1 {
		o.deliverMachineVersion(2, 3)
		o.tickAsLeader()
	}
	o.upgradesProposed()
	o.deliverMachineVersion(2, 3)
	o.wantUpgrades("a word is old", runsTicks)
}

// A founder that is down does not keep a cluster without objects at the first machine version,
// unless it has reported that it supports no other.
func TestNewClusterUpgradesWithoutALostFounder(t *testing.T) {
	for reported, want := range map[int][]int{0: {3}, 1: nil} {
		o := newTestReplica(t, 3)
		o.r.cfg.Runs = 3
		o.becomeLeader()
		o.r.Done(Done{Applied: Applied{Index: o.r.Applied().Index, Version: 1}})
		if reported != 0 {
			o.deliverMachineVersion(3, reported)
		}
		o.wantUpgrades("the founder may still report", runsFreshTicks/2)
		o.deliverMachineVersion(2, 3)
		o.wantUpgrades("the founder is down", runsFreshTicks-1, want...)
	}
}

// A follower must report the newest state machine version that its binary supports (Config.Runs) to
// the leader, and to no other member.
func TestFollowerReportsItsMachineVersion(t *testing.T) {
	o := newTestReplica(t, 3)
	o.r.cfg.Runs = 7
	o.becomeFollower()
	o.peerMessages = nil
	for range runsTicks {
		o.step(raft.Message{Kind: raft.MsgHeartbeat, From: 2, Term: o.r.Term()})
		o.tickN(1)
	}
	reportsSent := 0
	for _, p := range o.peerMessages {
		if p.msg.Runs == nil {
			continue
		}
		reportsSent++
		if p.to != 2 || p.msg.Runs.Machine != 7 {
			t.Errorf("told %d that it runs %d", p.to, p.msg.Runs.Machine)
		}
	}
	if reportsSent == 0 {
		t.Error("told nobody")
	}
	o.deliverMachineVersion(2, 9) // ignored, because this replica is not the leader
	if len(o.r.upgrades.heard) != 0 {
		t.Error("a follower keeps what others run")
	}
}

// The first deploy to a new cluster waits until the state machine version is settled. That is the
// case when an upgrade has been applied, when a member reports that it supports no newer version,
// or when the leader gives up waiting for a member's report.
func TestFirstDeployWaitsForTheVersion(t *testing.T) {
	deploy := wire.Request{ID: 1, Op: wire.OpDeploy, Payload: command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "counter.lua", Source: counterScript}})}
	for name, settleVersion := range map[string]func(*testReplica){
		"raised": func(o *testReplica) {
			o.deliverMachineVersion(3, 2)
			o.wantUpgrades("all run 2", 1, 2)
			if o.dryRunRequested() {
				t.Error("the deploy was tried before the upgrade was applied")
			}
			o.r.Done(Done{Applied: Applied{Index: o.r.Applied().Index, Version: 2}})
		},
		"held back": func(o *testReplica) { o.deliverMachineVersion(3, 1) },
		"silent": func(o *testReplica) {
			for range runsFreshTicks {
				o.tickAsLeader()
			}
		},
	} {
		o := newTestReplica(t, 3)
		o.r.cfg.Runs = 2
		o.becomeLeader()
		o.r.Done(Done{Applied: Applied{Index: o.r.Applied().Index, Version: 1, Usage: luafsm.Usage{Bytes: 128}}})
		o.r.Submit(o, deploy)
		o.deliverMachineVersion(2, 2)
		o.tickAsLeader()
		if o.dryRunRequested() {
			t.Errorf("%s: the deploy did not wait", name)
		}
		settleVersion(o)
		o.tickAsLeader()
		if !o.dryRunRequested() {
			t.Errorf("%s: the deploy still waits; answers %v", name, o.responses)
		}
	}
}

// A new cluster never tries a deploy under the first machine version, even if a member responds but has not
// reported its version for long. At the deadline, the refusal names that member.
func TestNewClusterNamesTheMemberThatItWaitsFor(t *testing.T) {
	members := []raft.Member{{ID: 1, Role: raft.Voter, Name: "n1"}, {ID: 2, Role: raft.Voter, Name: "n2"}}
	o := newTestReplicaIn(t, raft.Configuration{Members: members}, raft.Config{})
	o.r.cfg.Runs = 2
	o.becomeLeader()
	o.r.Done(Done{Applied: Applied{Index: o.r.Applied().Index, Version: 1}})
	for range runsFreshTicks + 1 {
		o.tickAsLeader()
	}
	payload := command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "counter.lua", Source: counterScript}})
	o.r.Submit(o, wire.Request{ID: 1, Op: wire.OpDeploy, TimeoutMs: 500, Payload: payload})
	for range runsTicks {
		o.tickAsLeader()
	}
	if o.dryRunRequested() {
		t.Error("the deploy was tried under the first machine version")
	}
	o.wantResponses("1 overloaded")
	if want := "waiting for member n2 to report its version"; !strings.Contains(o.lastMessage, want) {
		t.Errorf("the error is %q, want %q in it", o.lastMessage, want)
	}
}

func (o *testReplica) dryRunRequested() bool {
	return slices.ContainsFunc(o.works, func(w Work) bool { return w.Kind == WorkDryRun })
}
