package main

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/sim/virtual"
	"github.com/syncsh/syncsh/raft"
)

// These tests give the checks rare situations directly, because a seed stops reaching its
// situation whenever the timing of a replica changes.

const leaderTerm = 2

// leadingCore is a raft core that leads in leaderTerm.
type leadingCore struct{ replica.Core }

func (leadingCore) State() raft.State  { return raft.Leader }
func (leadingCore) Term() raft.Term    { return leaderTerm }
func (leadingCore) Commit() raft.Index { return 0 }

func newLeader() *member {
	m := &member{w: newWorld(1, false, nil)}
	m.Process = &virtual.Process{Driver: &replica.Driver{Replica: &replica.Replica{Core: leadingCore{}}}}
	return m
}

// violationOf returns what a check reports, or nil.
func violationOf(check func()) (reported any) {
	defer func() { reported = recover() }()
	check()
	return nil
}

// A leader may change the membership only after it has committed the first entry of its term. Here
// a leader is paused, and its successor commits the first entry of a later term. Only then does the
// old leader commit its own first entry and change the membership. Raft allows that.
func TestLateCommitOfAPausedLeader(t *testing.T) {
	m := newLeader()
	m.w.history.logs.committed = position{3, leaderTerm + 1}
	entry := raft.Bootstrap(raft.Configuration{Members: []raft.Member{{ID: 1, Role: raft.Voter}}})
	entry.Index, entry.Term = 3, leaderTerm
	change := func() { m.w.history.changes(m, &raft.Save{Entries: []raft.Entry{entry}}) }
	if violationOf(change) == nil {
		t.Error("a change before the leader's first commit was accepted")
	}
	first := replica.Work{Kind: replica.WorkApply, Entry: raft.Entry{Index: 2, Term: leaderTerm}}
	m.w.history.commits(m, &replica.Output{Work: []replica.Work{first}})
	if v := violationOf(change); v != nil {
		t.Errorf("after the late commit: %v", v)
	}
}

// The output with which a new leader's clock settles may hold entries from both sides of its jump.
// No later one may.
func TestJumpWithinOneOutput(t *testing.T) {
	m := newLeader()
	stampAt := func(offsetsMs ...int64) any {
		var save raft.Save
		for _, ms := range offsetsMs {
			head := command.AppendBatchHead(nil, command.BatchHead{Clock: wallStart + ms, Count: 1})
			save.Entries = append(save.Entries, raft.Entry{Kind: raft.EntryBatch, Term: leaderTerm, Data: append(head, 0, 0)})
		}
		return violationOf(func() { m.w.history.stamps(m, &save) })
	}
	if v := stampAt(0, 1200); v != nil {
		t.Errorf("while the clock settles: %v", v)
	}
	if stampAt(1200, 2400) == nil {
		t.Error("a jump of a settled clock was accepted")
	}
}
