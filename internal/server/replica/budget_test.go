package replica

import (
	"errors"
	"testing"

	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// Once the log has used up its memory budget, it must accept no more entries until a snapshot has
// been written, which lets the log be compacted. That applies to new calls on a leader, and to
// replicated entries on a follower.
func TestFullLogWaitsForItsSnapshot(t *testing.T) {
	o := newTestReplica(t, 3)
	o.becomeLeader()
	o.r.budget.Log, o.r.snapshotting, o.r.unapplied = 1, true, 0
	last := o.r.Status().LastIndex
	o.call(2)
	o.processOutput()
	if o.r.Status().LastIndex != last {
		t.Fatal("the leader's log grows")
	}
	o.r.SnapshotWritten(raft.SnapshotMeta{}, nil)
	o.processOutput()
	if o.r.Status().LastIndex == last {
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
	o.r.SnapshotWritten(raft.SnapshotMeta{}, errors.New("no space"))
	if takes() {
		t.Error("a follower's log grows although its snapshots fail")
	}
	o.r.SnapshotWritten(raft.SnapshotMeta{}, nil)
	if !takes() {
		t.Error("a follower takes no entries after its snapshot")
	}
}

// A paced snapshot hands out the log's share evenly. It never exceeds that share, and leaves the next
// snapshot as much as it has got itself.
func TestLogPace(t *testing.T) {
	const share = 1600
	for _, c := range []struct {
		start    uint64
		progress float64
		want     uint64
	}{
		{1000, 0, 1090}, {1000, 0.5, 1345}, {1000, 1, share},
		{0, 0, 105}, {0, 1, 700},
		{2000, 1, share},
	} {
		p := logPace{start: c.start, progress: c.progress}
		if got := p.limit(share); got+1 < c.want || got > c.want {
			t.Errorf("from %d bytes at %v: the limit is %d, want %d", c.start, c.progress, got, c.want)
		}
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
	if !o.r.snapshotting {
		t.Error("no snapshot is being written")
	}
}

// A member without a disk has the memory for only one large snapshot. It must not write its own
// while it receives or installs the leader's, and must be able to again afterwards.
func TestOwnSnapshotYieldsToTheLeaders(t *testing.T) {
	dir, _ := openSmallStore(t, persist.NewMemFS())
	store := NewStore(dir, Memory, luafsm.Options{})
	machine := luafsm.New(luafsm.Options{})
	config := raft.Configuration{Members: []raft.Member{{ID: 1, Role: raft.Voter}}}
	var index raft.Index
	expectSnapshot := func(when string, want error) {
		t.Helper()
		v := machine.Publish()
		defer v.Release()
		index++
		if _, err := store.WriteSnapshot(v, raft.SnapshotMeta{Index: index, Term: 1, Config: config}); !errors.Is(err, want) {
			t.Errorf("a snapshot %s: %v; want %v", when, err, want)
		}
	}
	receive := func(bytes uint64) raft.SnapshotMeta {
		t.Helper()
		meta := raft.SnapshotMeta{Index: 100, Term: 1, Config: config, Bytes: bytes}
		if err := store.receive([]raft.SnapshotChunk{{Meta: meta, Length: 1, Data: []byte{0}}}, false); err != nil {
			t.Fatal(err)
		}
		return meta
	}

	receive(2000)
	expectSnapshot("on a member with a disk", nil)
	store.keptBytes = 1000
	expectSnapshot("during a large transfer", ErrSuperseded)
	if err := store.receive(nil, true); err != nil {
		t.Fatal(err)
	}
	expectSnapshot("after an abandoned transfer", nil)
	receive(1000)
	expectSnapshot("during a small transfer", nil)
	if _, err := store.Install(receive(2000)); err == nil {
		t.Fatal("an incomplete snapshot was installed")
	}
	expectSnapshot("after a failed installation", nil)
}

// A transfer may begin after the member has written its own snapshot, but before that is in place.
// A large one must give way even then.
func TestFinishingSnapshotYieldsToTheLeaders(t *testing.T) {
	const large = 1 << 20
	for _, c := range []struct {
		name      string
		keptBytes uint64
		arriving  uint64
		kept      bool
	}{
		{"both are large", 1, large, false},
		{"its own is small", large - 1, large, true},
		{"the leader's is small", 1, 1, true},
		{"the member has a disk", 0, large, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			fs := &hookedFS{FS: persist.NewMemFS()}
			dir, _ := openSmallStore(t, fs)
			store := NewStore(dir, Memory, luafsm.Options{})
			store.keptBytes = c.keptBytes
			config := raft.Configuration{Members: []raft.Member{{ID: 1, Role: raft.Voter}}}
			fs.beforeRename = func() {
				meta := raft.SnapshotMeta{Index: 100, Term: 1, Config: config, Bytes: c.arriving}
				if err := store.receive([]raft.SnapshotChunk{{Meta: meta, Length: 1, Data: []byte{0}}}, false); err != nil {
					t.Error(err)
				}
			}
			v := luafsm.New(luafsm.Options{}).Publish()
			defer v.Release()
			if _, err := store.WriteSnapshot(v, raft.SnapshotMeta{Index: 1, Term: 1, Config: config}); err != nil {
				t.Fatal(err)
			}
			if kept := dir.SnapshotBytes() > 0; kept != c.kept {
				t.Errorf("the member's own snapshot is kept: %v; want %v", kept, c.kept)
			}
		})
	}
}

// A hookedFS calls beforeRename, if it is set, before it renames a file.
type hookedFS struct {
	persist.FS
	beforeRename func()
}

func (fs *hookedFS) Rename(from, to string) error {
	if fs.beforeRename != nil {
		fs.beforeRename()
	}
	return fs.FS.Rename(from, to)
}
