package replica

import (
	"errors"
	"testing"

	"github.com/syncsh/syncsh/raft"
)

// Once the log has used up its memory budget, it must accept no more entries until a snapshot has
// been written, which lets the log be compacted. That applies to new calls on a leader, and to
// replicated entries on a follower.
func TestFullLogWaitsForItsSnapshot(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.r.budget.Log, o.r.dumping, o.r.unapplied = 1, true, 0
	last := o.r.Status().LastIndex
	o.call(2)
	if o.processOutput(); o.r.Status().LastIndex != last {
		t.Fatal("the leader's log grows")
	}
	o.r.Dumped(raft.SnapshotMeta{}, nil)
	if o.processOutput(); o.r.Status().LastIndex == last {
		t.Fatal("the call still waits after the snapshot")
	}

	o = newTestReplica(t, 3)
	o.becomeFollower()
	o.r.budget.Log, o.r.unapplied = 1, 0
	takes := func() bool {
		e := raft.Entry{Index: 2, Term: o.r.Term(), Span: 1, Kind: raft.EntryBatch, Data: []byte{0}}
		o.step(raft.Message{Kind: raft.MsgAppend, From: 2, Term: e.Term, LogIndex: 1, LogTerm: 1, Entries: []raft.Entry{e}})
		return o.r.Status().LastIndex == 2
	}
	if o.r.Dumped(raft.SnapshotMeta{}, errors.New("no space")); takes() {
		t.Error("a follower's log grows although its snapshots fail")
	}
	if o.r.Dumped(raft.SnapshotMeta{}, nil); !takes() {
		t.Error("a follower takes no entries after its snapshot")
	}
}

// A member without a disk keeps its snapshot in memory, and drops that snapshot to make room for
// one that it is receiving. If the member becomes the leader before the transfer completes, it must
// take a new snapshot, so that it has one to send to its followers.
func TestLeaderReplacesADroppedSnapshot(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.ackAll(2)
	o.r.Done(Done{Applied: Applied{Index: o.r.Commit()}})
	o.r.snapshot.Index, o.r.snapshot.Bytes, o.works = 1, 100, nil
	o.r.spaceIn = 0
	o.tickN(2)
	if !o.r.dumping {
		t.Error("no snapshot is being written")
	}
}
