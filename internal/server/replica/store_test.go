package replica

import (
	"errors"
	"reflect"
	"testing"

	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// openSmallStore opens a data directory whose log segment files are only 4 KiB long, so that a few
// writes fill a segment.
func openSmallStore(t *testing.T, m persist.FS) (*persist.Dir, *persist.Recovered) {
	t.Helper()
	d, err := persist.Open("/data", persist.Options{FS: m, Sync: true, SegmentBytes: 4096})
	if err != nil {
		t.Fatal(err)
	}
	if d.Identity().NodeID == 0 {
		if err := d.SetIdentity(persist.Identity{NodeID: 1, Name: "n1"}); err != nil {
			t.Fatal(err)
		}
	}
	rec, err := d.Load()
	if err != nil {
		t.Fatal(err)
	}
	return d, rec
}

// When the disk is full, the store keeps new log entries in memory and must not report them as
// durable. Once there is space again, Store.reserve writes and syncs them. A power failure right
// after that must lose nothing, in either durability mode (scenario 55 in raft/testdata/README.md).
func TestStoreWithoutSpace(t *testing.T) {
	for name, mode := range map[string]Durability{"fsync": Fsync, "async": Async} {
		t.Run(name, func(t *testing.T) {
			// With each seed, a different part of the unsynced data survives the power failure.
			for seed := range int64(20) {
				storeWithoutSpace(t, mode, seed)
			}
		})
	}
}

func storeWithoutSpace(t *testing.T, mode Durability, seed int64) {
	t.Helper()
	m := persist.NewMemFS()
	d, _ := openSmallStore(t, m)
	s := NewStore(d, mode, luafsm.Options{})
	m.SetSpace(0)
	const saves = 40
	last := raft.LSN(0)
	for i := raft.LSN(1); i <= saves; i++ {
		e := raft.Entry{Index: raft.Index(i), Term: 1, Span: 1, Kind: raft.EntryBatch, Data: make([]byte, 300)}
		err := s.Save(raft.Save{LSN: i, Entries: []raft.Entry{e}})
		switch {
		case err == nil && last == i-1:
			last = i
		case !errors.Is(err, persist.ErrNoSpace):
			t.Fatalf("save %d behind %d: %v", i, last, err)
		}
		if s.Durable() != last {
			t.Fatalf("save %d: durable is said of %d, space was found up to %d", i, s.Durable(), last)
		}
	}
	if last == 0 || last == saves {
		t.Fatalf("%d of %d saves found space", last, saves)
	}
	if err := s.reserve(); !errors.Is(err, persist.ErrNoSpace) || s.Durable() != last {
		t.Fatalf("without space: %v, durable %d", err, s.Durable())
	}
	m.SetSpace(-1)
	if err := s.reserve(); err != nil || s.Durable() != saves {
		t.Fatalf("with space again: %v, durable %d", err, s.Durable())
	}
	m.Crash(seed)
	if _, rec := openSmallStore(t, m); len(rec.Entries) != saves {
		t.Fatalf("seed %d: a power failure leaves %d of %d entries that were said to be durable", seed, len(rec.Entries), saves)
	}
}

// TestVoteWithoutSpace saves a vote while the disk is full, so the store keeps the vote in memory.
// Once there is space again, the next save writes the vote too. That save must sync the disk even
// in async mode, which normally skips the sync for log entries, or a power failure could lose the
// vote.
func TestVoteWithoutSpace(t *testing.T) {
	vote := raft.HardState{Term: 3, Vote: 2}
	for seed := range int64(20) {
		m := persist.NewMemFS()
		d, _ := openSmallStore(t, m)
		s := NewStore(d, Async, luafsm.Options{})
		m.SetSpace(0)
		lsn, index := raft.LSN(0), raft.Index(0)
		save := func(hs *raft.HardState) error {
			lsn, index = lsn+1, index+1
			return s.Save(raft.Save{LSN: lsn, HardState: hs, Entries: []raft.Entry{{Index: index, Term: 1, Span: 1, Kind: raft.EntryBatch, Data: make([]byte, 300)}}})
		}
		for save(nil) == nil {
		}
		// The disk is full, so these saves stay in memory. Together they are larger than half a log
		// segment. The test then frees enough space for one segment, but not for two.
		for i := range 8 {
			if err := save(&vote); !errors.Is(err, persist.ErrNoSpace) {
				t.Fatalf("there is space for save %d: %v", i, err)
			}
		}
		m.SetSpace(5000)
		if err := s.reserve(); !errors.Is(err, persist.ErrNoSpace) {
			t.Fatalf("there is space for two segments: %v", err)
		}
		if err := save(nil); err != nil || s.Durable() != lsn {
			t.Fatalf("with space again: %v, durable %d of %d", err, s.Durable(), lsn)
		}
		m.Crash(seed)
		if _, rec := openSmallStore(t, m); rec.HardState.Vote != vote.Vote {
			t.Fatalf("seed %d: a power failure leaves %+v of a vote that was said to be durable", seed, rec.HardState)
		}
	}
}

// Data must survive a power failure once Save has returned. In fsync mode this guarantee covers all
// data. In async mode it covers only the term, the vote and cluster configurations.
func TestSavedDataSurvivesPowerFailure(t *testing.T) {
	batch := []raft.Entry{{Index: 1, Term: 1, Span: 1, Kind: raft.EntryBatch, Data: []byte("x")}}
	config := []raft.Entry{raft.Bootstrap(raft.Configuration{Members: []raft.Member{{ID: 1, Role: raft.Voter}}})}
	for name, c := range map[string]struct {
		mode Durability
		save raft.Save
	}{
		"fsync, an entry":        {Fsync, raft.Save{LSN: 1, Entries: batch}},
		"fsync, a vote":          {Fsync, raft.Save{LSN: 1, HardState: &raft.HardState{Term: 3, Vote: 2}}},
		"async, a vote":          {Async, raft.Save{LSN: 1, HardState: &raft.HardState{Term: 3, Vote: 2}}},
		"async, a configuration": {Async, raft.Save{LSN: 1, Entries: config}},
	} {
		// With each seed, a different part of the unsynced data survives the power failure.
		for seed := range int64(20) {
			m := persist.NewMemFS()
			d, _ := openSmallStore(t, m)
			if err := NewStore(d, c.mode, luafsm.Options{}).Save(c.save); err != nil {
				t.Fatal(err)
			}
			m.Crash(seed)
			_, rec := openSmallStore(t, m)
			if len(rec.Entries) != len(c.save.Entries) || (c.save.HardState != nil && !reflect.DeepEqual(rec.HardState, *c.save.HardState)) {
				t.Fatalf("%s, seed %d: there is %+v, %d entries", name, seed, rec.HardState, len(rec.Entries))
			}
		}
	}
}
