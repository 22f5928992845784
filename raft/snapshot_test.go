package raft

import "testing"

// A follower may apply entries and take a snapshot before those entries are on its own disk. The
// stored log must not be compacted until the entries are durable. Until then, the disk may still
// hold conflicting entries from an earlier leader. A crash after the compaction could leave some of
// the conflicting entries after the snapshot, with no way to detect them (scenarios 49, 76 in
// raft/testdata/README.md).
func TestCompactedWaitsForTheDisk(t *testing.T) {
	config := Configuration{Members: []Member{{ID: 1, Role: Voter}, {ID: 2, Role: Voter}, {ID: 3, Role: Voter}}}
	r, err := New(Config{ID: 2, CompactKeepEntries: 1}, Initial{HardState: HardState{Term: 1, Commit: 1}, Entries: []Entry{Bootstrap(config)}})
	if err != nil {
		t.Fatal(err)
	}
	step := func(from ID, term Term, prev Index, prevTerm Term, last Index, commit Index) Output {
		t.Helper()
		m := Message{Kind: MsgAppend, From: from, To: 2, Term: term, LogIndex: prev, LogTerm: prevTerm, Commit: commit}
		for i := prev + 1; i <= last; i++ {
			m.Entries = append(m.Entries, Entry{Index: i, Term: term, Span: 1, Kind: EntryBatch})
		}
		if err := r.Step(m); err != nil {
			t.Fatal(err)
		}
		return r.Output()
	}
	r.Stored(step(1, 2, 1, 1, 25, 1).Save.LSN)
	out := step(3, 3, 17, 2, 22, 22)
	if !out.Save.Truncate || out.Save.TruncateTo != 17 || len(out.Committed) == 0 {
		t.Fatalf("the conflict at 18 led to %+v", out)
	}
	r.Applied(22)
	r.Compact(SnapshotMeta{Index: 22, Term: 3, Config: config})
	if got := r.Output().Compacted; got != 0 {
		t.Errorf("the log up to %d may go while the truncation to 17 is under way", got)
	}
	r.Stored(out.Save.LSN)
	if got := r.Output().Compacted; got != 21 {
		t.Errorf("the log up to %d may go when all is on disk, want 21", got)
	}
}

// The entries before a snapshot stay in memory only if there is another member that may need them.
func TestSoleMemberKeepsNoEntries(t *testing.T) {
	for members, kept := range map[int]bool{1: false, 2: true} {
		config := Configuration{Members: []Member{{ID: 1, Role: Voter}, {ID: 2, Role: Observer}}[:members]}
		entries := []Entry{Bootstrap(config), {Index: 2, Term: 1, Span: 1, Kind: EntryBatch, Data: []byte("call")}}
		r, err := New(Config{ID: 1}, Initial{HardState: HardState{Term: 1, Commit: 2}, Entries: entries})
		if err != nil {
			t.Fatal(err)
		}
		r.Output()
		r.Applied(2)
		r.Compact(SnapshotMeta{Index: 2, Term: 1, Config: config})
		if bytes := r.LogBytes(); bytes > 0 != kept {
			t.Errorf("%d members: the log has %d bytes; want it kept: %v", members, bytes, kept)
		}
	}
}

// When a snapshot transfer stalls, the leader eventually abandons it and sends a newer snapshot,
// because the older snapshot's file may be corrupt. It does so even if it still has all the log
// entries that follow the older snapshot (scenario 77 in raft/testdata/README.md).
func TestStuckTransfer(t *testing.T) {
	p := &transcriptCluster{}
	play := func(lines ...string) {
		for _, line := range lines {
			p.runRecovering(line)
		}
	}
	play("cluster voters=1,2,3 hold-bytes=100", "campaign 1", "settle", "propose 1 a", "propose 1 b", "drop 3", "settle", "snapshot 1", "lost 1 3",
		"deliver 3 1", "deliver 1", "drop 3", "propose 1 c", "settle", "snapshot 1")
	transfer := &p.members[1].r.progressOf(3).transfer
	old := transfer.meta.Index
	for n := 1; transfer.meta.Index == old && n <= 2*transferTimeouts; n++ {
		if transfer.acked != 16 {
			t.Fatalf("of snapshot %d %d bytes have arrived, want 16", old, transfer.acked)
		}
		for range 2 {
			leader := p.members[1].r
			leader.progressOf(3).heardAt = leader.now // it responds to heartbeats, but gets no chunk
			play("tick 1 5", "drop 3", "deliver 2", "deliver 1")
		}
		if n < transferTimeouts && transfer.meta.Index != old {
			t.Errorf("snapshot %d was given up after %d timeouts, want %d", old, n, transferTimeouts)
		}
	}
	if transfer.meta.Index != old+1 {
		t.Errorf("snapshot %d is sent, want %d\n%s", transfer.meta.Index, old+1, p.out.String())
	}
}

// A member that becomes the leader while it is receiving a snapshot must drop the part that it has.
// Without a disk, that part would occupy the memory that the member needs for its own snapshot.
func TestLeaderDropsAPartialSnapshot(t *testing.T) {
	config := Configuration{Members: []Member{{ID: 1, Role: Voter}, {ID: 2, Role: Voter}, {ID: 3, Role: Voter}}}
	r, err := New(Config{ID: 2}, Initial{HardState: HardState{Term: 1, Commit: 1}, Entries: []Entry{Bootstrap(config)}})
	if err != nil {
		t.Fatal(err)
	}
	chunk := SnapshotChunk{Meta: SnapshotMeta{Index: 9, Term: 2, Config: config, Bytes: 2}, Length: 1, Data: []byte{0}}
	if err := r.Step(Message{Kind: MsgSnapshot, From: 1, To: 2, Term: 2, Snapshot: &chunk}); err != nil {
		t.Fatal(err)
	}
	if out := r.Output(); len(out.Chunks) != 1 || out.DropSnapshot {
		t.Fatalf("the first chunk led to %+v", out)
	}
	r.becomeLeader()
	if !r.Output().DropSnapshot {
		t.Error("the leader keeps the partial snapshot")
	}
}
