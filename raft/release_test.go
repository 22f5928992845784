package raft

import "testing"

// Release drops the old entries that are kept for absent followers, but not the newer ones. The
// stored log may go up to the snapshot, even if no entry is dropped, as after a restart.
func TestRelease(t *testing.T) {
	config := Configuration{Members: []Member{{ID: 1, Role: Voter}, {ID: 2, Role: Voter}}}
	entries := []Entry{Bootstrap(config)}
	for i := Index(2); i <= 6; i++ {
		entries = append(entries, Entry{Index: i, Term: 1, Span: 1, Kind: EntryBatch})
	}
	r, err := New(Config{ID: 1}, Initial{HardState: HardState{Term: 1, Commit: 6}, Entries: entries})
	if err != nil {
		t.Fatal(err)
	}
	r.Output()
	r.Applied(6)
	r.Compact(SnapshotMeta{Index: 5, Term: 1, Config: config})
	for _, c := range []struct{ release, wantFirst Index }{{0, 1}, {3, 4}, {6, 6}} {
		r.Release(c.release)
		if first, compacted := r.Status().FirstIndex, r.Output().Compacted; first != c.wantFirst || compacted != 5 {
			t.Errorf("Release(%d): the log in memory starts at %d, and the stored one may go up to %d; want %d and 5", c.release, first, compacted, c.wantFirst)
		}
	}
}
