package replica

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// deliver passes a message from member 2, and processes the outputs without writing.
func (v *voter) deliver(m raft.Message) {
	v.t.Helper()
	m.From, m.To, m.Stream = 2, 1, 1
	v.must(v.driver.Step(wire.PeerMessage{From: 2, Raft: &m}, nil))
	drain(v.driver)
}

func drain(d *Driver) {
	for d.Next() != nil {
	}
}

// appendEntry delivers the entry at an index from the leader of a term.
func (v *voter) appendEntry(index raft.Index, term, previousTerm raft.Term) {
	v.t.Helper()
	entry := raft.Entry{Index: index, Term: term, Span: 1, Kind: raft.EntryNoop}
	v.deliver(raft.Message{Kind: raft.MsgAppend, Term: term, LogIndex: index - 1, LogTerm: previousTerm, Entries: []raft.Entry{entry}})
}

// An ack is an acknowledgement of the log up to an index, sent in a term.
type ack struct {
	index raft.Index
	term  raft.Term
}

func (v *voter) wantAcks(when string, want ...ack) {
	v.t.Helper()
	if !slices.Equal(v.acks, want) {
		v.t.Fatalf("%s: acknowledged %v, want %v", when, v.acks, want)
	}
}

// afterPowerCut returns what the member's disk would hold after a power cut.
func (v *voter) afterPowerCut() *persist.Recovered {
	v.disk.Crash(1)
	_, rec := openSmallStore(v.t, v.disk)
	return rec
}

// Entries that arrive during a write share the next sync, and are acknowledged only after it.
func TestEntriesDuringAWrite(t *testing.T) {
	v := newVoter(t)
	v.appendEntry(2, 2, 1)
	first := v.driver.BeginWrite()
	v.appendEntry(3, 2, 2)
	v.appendEntry(4, 2, 2)
	if v.driver.BeginWrite() != nil {
		t.Fatal("two writes overlap")
	}
	v.wantAcks("during the first write")
	v.must(v.finish(first))
	v.wantAcks("after the first write", ack{2, 2})

	syncs := 0
	v.disk.SetFault(func(_ int, op persist.Op, _ string) (int, error) {
		if op == persist.OpSync {
			syncs++
		}
		return 0, nil
	})
	v.must(v.finish(v.driver.BeginWrite()))
	v.wantAcks("after both writes", ack{2, 2}, ack{3, 2}, ack{4, 2})
	if syncs != 1 {
		t.Errorf("two saves took %d syncs, want 1", syncs)
	}
}

// A new leader replaces the entry that is being written. The end of that write says nothing about
// the replacement.
func TestTruncationDuringAWrite(t *testing.T) {
	v := newVoter(t)
	v.appendEntry(2, 2, 1)
	first := v.driver.BeginWrite()
	v.appendEntry(2, 3, 1)
	v.must(v.finish(first))
	v.wantAcks("after the first write", ack{2, 2})
	v.must(v.finish(v.driver.BeginWrite()))
	v.wantAcks("after both writes", ack{2, 2}, ack{2, 3})
	if entries := v.afterPowerCut().Entries; len(entries) != 2 || entries[1].Term != 3 {
		t.Errorf("the log holds %+v, want the entry of term 3 at index 2", entries)
	}
}

// A snapshot is received and installed while an entry before it is being written. The log must
// continue after the snapshot.
func TestInstallationDuringAWrite(t *testing.T) {
	v := newVoter(t)
	v.appendEntry(2, 2, 1)
	first := v.driver.BeginWrite()

	const at = 9
	chunk := snapshotAt(t, raft.SnapshotMeta{Index: at, Term: 2, Config: v.driver.Configuration()})
	v.deliver(raft.Message{Kind: raft.MsgSnapshot, Term: 2, Snapshot: &chunk})
	_, err := v.store.Install(chunk.Meta)
	v.must(err)
	v.driver.Done(Done{Applied: Applied{Index: at}, Installed: &Installed{Meta: chunk.Meta}})
	drain(v.driver)
	v.appendEntry(at+1, 2, 2)
	v.wantAcks("during the first write")

	v.must(v.finish(first))
	if slices.Contains(v.acks, ack{at + 1, 2}) {
		t.Fatal("the entry after the snapshot was acknowledged before it was written")
	}
	v.must(v.finish(v.driver.BeginWrite()))
	v.wantAcks("after both writes", ack{2, 2}, ack{at, 2}, ack{at + 1, 2})
	rec := v.afterPowerCut()
	if rec.Snapshot.Index != at || len(rec.Entries) != 1 || rec.Entries[0].Index != at+1 {
		t.Errorf("the disk holds snapshot %d and %+v, want snapshot %d and the entry after it", rec.Snapshot.Index, rec.Entries, at)
	}
}

// snapshotAt returns the snapshot of an empty state, as one chunk.
func snapshotAt(t *testing.T, meta raft.SnapshotMeta) raft.SnapshotChunk {
	t.Helper()
	machine := luafsm.New(luafsm.Options{})
	applier := newApplier(machine, &testReplica{})
	for i := raft.Index(1); i <= meta.Index; i++ {
		applier.Do(&Work{Kind: WorkApply, Entry: raft.Entry{Index: i, Term: meta.Term, Span: 1, Kind: raft.EntryNoop}}, &Done{})
	}
	dir, _ := openSmallStore(t, persist.NewMemFS())
	store := NewStore(dir, Fsync, luafsm.Options{})
	meta, err := store.WriteSnapshot(machine.Publish(), meta)
	if err != nil {
		t.Fatal(err)
	}
	chunk := raft.SnapshotChunk{Meta: meta, Length: uint32(meta.Bytes)}
	if err := store.Fill(&chunk); err != nil {
		t.Fatal(err)
	}
	return chunk
}

// A failed sync is fatal, and nothing that waited for it or for a later one is sent.
func TestFailedSyncSendsNothing(t *testing.T) {
	v := newVoter(t)
	v.appendEntry(2, 2, 1)
	w := v.driver.BeginWrite()
	v.appendEntry(3, 2, 2)
	v.disk.SetFault(func(_ int, op persist.Op, _ string) (int, error) {
		if op == persist.OpSync {
			return 0, syscall.EIO
		}
		return 0, nil
	})
	w.Do()
	if err := v.driver.EndWrite(w); !errors.Is(err, persist.ErrDead) {
		t.Errorf("got %v, want a dead log", err)
	}
	v.wantAcks("after the failure")
}

// The calls that arrive during a write form one entry. If that write finds the disk full, they are
// rejected instead, since they would hang in the log.
func TestCallsDuringAWrite(t *testing.T) {
	for _, writeErr := range []error{nil, persist.ErrNoSpace} {
		o := newTestReplica(t, 3)
		o.becomeLeader()
		o.r.propose(proposal{payload: command.AppendTick(nil)})
		drain(o.r)
		w := o.r.BeginWrite()
		last := o.r.Status().LastIndex
		for id := range uint64(2) {
			o.call(id)
			o.processOutput()
		}
		w.Do()
		w.Err = writeErr
		if err := o.r.EndWrite(w); err != nil {
			t.Fatal(err)
		}
		o.processOutput()

		entries := o.r.raft.EntriesAfter(last)
		if writeErr == nil && (len(entries) != 1 || entries[0].Span != 2) {
			t.Errorf("the calls became %+v, want one entry for both", entries)
		}
		if want := []string{"0 overloaded", "1 overloaded"}; writeErr != nil && (len(entries) != 0 || !slices.Equal(o.responses, want)) {
			t.Errorf("on a full disk: %d entries and the responses %q, want none and %q", len(entries), o.responses, want)
		}
	}
}

// The periodic sync of an Async store also happens in a busy log, where every write has entries to save.
func TestBusyAsyncLogIsSynced(t *testing.T) {
	v := newVoter(t)
	v.store.durability = Async
	v.appendEntry(2, 2, 1)
	v.must(v.finish(v.driver.BeginWrite()))
	const last = 10
	for index := raft.Index(3); index <= last; index++ {
		v.must(v.driver.Tick()) // without a FlushMs, a sync is due if the previous write had none
		v.appendEntry(index, 2, 2)
		v.must(v.finish(v.driver.BeginWrite()))
		if index%2 == 0 && v.store.unflushed {
			t.Fatalf("the log is not synced after index %d", index)
		}
	}
	if entries := v.afterPowerCut().Entries; len(entries) != last {
		t.Errorf("%d entries have survived a power cut, want %d", len(entries), last)
	}
}
