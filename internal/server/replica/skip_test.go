package replica

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// The leader skips to a load's floor, in several rounds if that is far away. The skipped indexes count
// neither as a backlog of calls nor towards the next snapshot.
func TestSkipIsNotWork(t *testing.T) {
	const floor = raft.Index(1<<42 + 1<<40)
	d := newSnapshotLeader(t, Config{SnapshotEntries: 2000})
	applied := Applied{Index: d.r.Commit(), Floor: floor}
	for _, want := range []raft.Index{applied.Index + 1<<42, floor, floor} {
		d.r.Done(Done{Applied: applied})
		d.processOutput()
		d.ackAll(2)
		if got := d.r.Commit(); got != want {
			t.Fatalf("the commit index is %d, want %d", got, want)
		}
	}
	d.call()
	if got := d.r.Commit(); got != floor+1 {
		t.Errorf("a call behind the unapplied skip was not committed: index %d", got)
	}
	d.wantSnapshots("after the skip", 0)
}

// A call that shares a batch with a load's commit may take numbers, so the skip comes between the two.
func TestLoadCommitDirectlyFollowsItsSkip(t *testing.T) {
	d := newSnapshotLeader(t, Config{})
	last := d.r.Commit()
	d.r.Done(Done{Applied: Applied{Index: last, Floor: last, LoadMargin: 1000}})
	d.r.open = []proposal{{payload: command.AppendTick(nil)}, {payload: command.AppendLoadCommit(nil, 1, []string{"lock"})}}
	d.r.flush()
	var spans []uint32
	for _, e := range d.r.raft.EntriesAfter(last) {
		spans = append(spans, e.Span)
	}
	if want := []uint32{1, 1000, 1}; !slices.Equal(spans, want) {
		t.Errorf("the entries span %v indexes, want %v", spans, want)
	}
}

// A new leader doesn't know what a load needs until it has applied its predecessor's entries.
func TestReplayingLeaderPostponesALoadCommit(t *testing.T) {
	o := newTestReplica(t, 3)
	o.r.applied.Version = command.Load.Since()
	o.winElection()
	o.submit(1, 1000, command.AppendLoadCommit(nil, 1, []string{"lock"}))
	o.processOutput()
	o.wantResponses("1 overloaded")
}
