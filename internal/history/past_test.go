package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

func open(t testing.TB, path string, fs persist.FS) *Past {
	t.Helper()
	p, err := Open(path, fs)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// blameIndexes uses Past.Blame to find the last n commands that changed the field data[key] of an
// object, and returns their log indexes.
func blameIndexes(t *testing.T, p *Past, object, key string, n int) (indexes []uint64) {
	t.Helper()
	last, _ := p.Last()
	found, err := p.Blame(context.Background(), object, []lua.LValue{lua.LString("data"), lua.LString(key)}, last, n)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range found {
		indexes = append(indexes, c.Index)
	}
	return indexes
}

// A value changes and later changes back. Blame, which lists the commands that changed a value,
// must report both changes. A binary search would miss them, because the states before and after
// have the same value.
func TestBlameFindsRevertedChange(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Deploy(historytest.BuiltIn(t, "kv"))
	set := func(v any) uint64 {
		return w.Commit(historytest.Call("kv", "set", "other", v), historytest.Call("kv", "set", "a", v))
	}
	var want []uint64
	for i, v := range []string{"red", "red", "blue", "red", "red", "green", "red"} {
		index := set(v)
		// Writes 1 and 4 repeat the previous value, so Blame must not report them.
		if i != 1 && i != 4 {
			want = append([]uint64{index}, want...)
		}
		for j := range 50 {
			w.Commit(historytest.Call("kv", "set", "b", j))
		}
		w.Snapshot()
	}
	p := open(t, "n1", fs)
	if got := blameIndexes(t, p, "kv", "a", 100); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("blamed %v, want %v", got, want)
	}
	if got := blameIndexes(t, p, "kv", "a", 2); fmt.Sprint(got) != fmt.Sprint(want[:2]) {
		t.Errorf("the last two are %v, want %v", got, want[:2])
	}
	if len(p.Doubts) > 0 {
		t.Error(p.Doubts)
	}
}

// A point in history can be given as a log index or as a time. Past.At must return the state at any
// log index, even in the middle of an entry (an entry may hold several calls, each with its own
// index). Past.IndexAt must convert a timestamp to the last index at or before that time.
func TestLookupByIndexAndTime(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Deploy(historytest.BuiltIn(t, "counter"))
	// Commit entries of three calls each, so that each entry covers three log indexes.
	for i := range 300 {
		w.Commit(historytest.Call("counter", "inc"), historytest.Call("counter", "inc"), historytest.Call("counter", "inc"))
		if i%40 == 39 {
			w.Snapshot()
		}
	}
	p := open(t, "n1", fs)
	for _, index := range []uint64{1, 2, 3, 4, 121, 122, 500, 901} {
		m, err := p.At(context.Background(), index)
		if err != nil {
			t.Fatal(err)
		}
		n := NewNode("n1", m.Publish(), nil)
		r, err := n.answer(2, command.AppendGet(nil, "counter", pathOf("value")))
		if err != nil || string(r.Values) != string(codec.AppendUint([]byte{0x91}, index-1)) || uint64(m.Index()) != index {
			t.Errorf("at %d, which is %d: %x, %v", index, m.Index(), r.Values, err)
		}
	}
	for _, c := range []struct {
		ms   int64
		want uint64
	}{{historytest.StartTimeMs + 1000, 1}, {historytest.StartTimeMs + 1999, 1}, {historytest.StartTimeMs + 2000, 4}, {historytest.StartTimeMs + 150_500, 1 + 3*149}, {historytest.StartTimeMs + 1e9, 901}, {historytest.StartTimeMs, 0}} {
		if got, err := p.IndexAt(c.ms); err != nil || got != c.want {
			t.Errorf("%d ms behind the start is %d, %v; want %d", c.ms-historytest.StartTimeMs, got, err, c.want)
		}
	}
	var missing *MissingError
	if _, err := p.At(context.Background(), 902); !errors.As(err, &missing) {
		t.Errorf("behind the end: %v", err)
	}
}

// The log clock, which timestamps entries, jumps forward when a new leader's wall clock is ahead.
// Looking up a time that such a jump skipped must return the last index before the jump, no matter
// where the log's segments begin.
func TestTimeSkippedByLogClock(t *testing.T) {
	effort.Long(t)
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Deploy(historytest.BuiltIn(t, "counter"))
	const hour = 3_600_000
	var jumps []uint64 // the last index before each jump
	for i := range 1000 {
		index := w.Commit(historytest.Call("counter", "inc"))
		if i%17 == 0 {
			jumps = append(jumps, index)
			w.Clock += hour
		}
	}
	p := open(t, "n1", fs)
	if n := len(p.files.Starts()); n < 5 {
		t.Fatalf("only %d segments", n)
	}
	for _, want := range jumps {
		m, err := p.At(context.Background(), want)
		w.Must(err)
		for _, later := range []int64{0, 1, hour / 2, hour} {
			if got, err := p.IndexAt(m.Clock() + later); err != nil || got != want {
				t.Errorf("%d ms behind index %d is %d, %v", later, want, got, err)
			}
		}
	}
}

func pathOf(keys ...any) []byte {
	b, _ := client.EncodeArgs(keys...)
	return b
}

// A node installs a snapshot, and no call follows. A time before the snapshot's must not select it.
func TestTimeInFinalGap(t *testing.T) {
	for _, withEntry := range []bool{false, true} {
		fs := persist.NewMemFS()
		leader, w := historytest.NewNode(t, "leader", fs), historytest.NewNode(t, "n1", fs)
		for _, n := range []*historytest.Node{leader, w} {
			n.Deploy(historytest.BuiltIn(t, "counter"))
			n.Commit(historytest.Call("counter", "inc"))
		}
		leader.Commit(historytest.Call("counter", "inc"))
		last := leader.Commit(historytest.Call("counter", "inc"))
		s, err := w.Dir.CreateSnapshot(leader.Machine.Index(), 1, raft.Configuration{})
		w.Must(err)
		w.Must(leader.Machine.Publish().Dump(s))
		meta, err := s.Finish()
		w.Must(err)
		save := raft.Save{Reset: &meta, HardState: &raft.HardState{Term: 1, Commit: meta.Index}}
		if withEntry { // a new leader's entry has no timestamp
			last++
			save.Entries = []raft.Entry{{Index: raft.Index(last), Term: 1, Span: 1, Kind: raft.EntryNoop}}
		}
		w.Must(w.Dir.Append(save))
		w.Must(w.Dir.Flush())

		p := open(t, "n1", fs)
		var missing *MissingError
		if index, err := p.IndexAt(leader.Clock - 1); !errors.As(err, &missing) {
			t.Errorf("with an entry: %v; a time in the gap gives %d, %v", withEntry, index, err)
		}
		if index, err := p.IndexAt(leader.Clock); err != nil || index != last {
			t.Errorf("with an entry: %v; the snapshot's time gives %d, %v; want %d", withEntry, index, err, last)
		}
	}
}

// A migration step that writes to another object is not taken for a timer.
func TestBlameOfAnotherObjectsMigration(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(historytest.BuiltIn(t, "counter"))
	w.Deploy(historytest.Accounts(1, ""))
	w.Deploy(historytest.Accounts(2, "if i == 2 then counter:inc() end"))
	w.FinishMigrations()
	w.Commit(historytest.Call("counter", "inc"))
	found, err := open(t, "n1", fs).Blame(context.Background(), "counter", nil, uint64(w.Machine.Index()), 2)
	if err != nil || len(found) != 2 || found[0].Migrated || !found[1].Migrated {
		t.Errorf("%+v, %v", found, err)
	}
}

func TestBlameAcrossSnapshotsInMigration(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	created := w.Deploy(historytest.Accounts(1, ""))
	w.Deploy(historytest.Accounts(2, "if i == 1 then self.data.ann = 700 end"))
	w.Snapshot()
	w.Commit(command.AppendTick(nil))
	w.Snapshot()
	w.FinishMigrations()
	p, last := open(t, "n1", fs), uint64(w.Machine.Index())
	if got := blameIndexes(t, p, "acc", "ann", 9); !slices.Equal(got, []uint64{last, created}) {
		t.Errorf("the changed value: %v", got)
	}
	if got := blameIndexes(t, p, "acc", "bob", 9); !slices.Equal(got, []uint64{created}) {
		t.Errorf("the unchanged value: %v", got)
	}
	if found, err := p.Blame(context.Background(), "acc", nil, last, 9); err != nil || !found[0].Migrated || found[1].Migrated || len(p.Doubts) > 0 {
		t.Errorf("%+v, %v, %v", found, err, p.Doubts)
	}
	// Before its last step the migration is not listed, so Blame must say where to find its changes.
	want := fmt.Sprintf("'syncsh diff %d %d acc'", created, last-1)
	if _, err := p.Blame(context.Background(), "acc", nil, last-1, 9); err != nil || len(p.Doubts) != 1 || !strings.Contains(p.Doubts[0].Text, want) {
		t.Errorf("during the migration: %v, %v", err, p.Doubts)
	}
}

// A node's history begins with a snapshot that was taken in the middle of a migration. Blame can't
// know the values from before that migration, so it must return the one change that it can see,
// together with a MissingError.
func TestBlameOfHistoryThatBeginsInMigration(t *testing.T) {
	fs := persist.NewMemFS()
	old, w := historytest.NewNode(t, "n0", fs), historytest.NewNode(t, "n1", fs)
	old.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	old.Deploy(historytest.Accounts(1, ""))
	old.Deploy(historytest.Accounts(2, "if i == 1 then self.data.ann = 700 end"))
	w.Machine, w.Clock = old.Machine, old.Clock
	s, err := w.Dir.CreateSnapshot(w.Machine.Index(), 1, raft.Configuration{})
	w.Must(err)
	v := w.Machine.Publish()
	defer v.Release()
	w.Must(v.Dump(s))
	meta, err := s.Finish()
	w.Must(err)
	w.Must(w.Dir.Append(raft.Save{HardState: &raft.HardState{Term: 1, Commit: meta.Index}, Reset: &meta}))
	w.FinishMigrations()
	last := uint64(w.Machine.Index())
	found, err := open(t, "n1", fs).Blame(context.Background(), "acc", []lua.LValue{lua.LString("data"), lua.LString("ann")}, last, 9)
	if !errors.As(err, new(*MissingError)) || len(found) != 1 || found[0].Index != last {
		t.Errorf("%+v, %v", found, err)
	}
}
