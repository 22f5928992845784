package history

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// fakeNode simulates a node: it applies commands to a state machine and writes them to a data
// directory. It also records the digest of each state, so that tests can check a replay of the
// directory.
type fakeNode struct {
	t        testing.TB
	dir      *persist.Dir
	m        *luafsm.Machine
	rng      *rand.Rand
	clock    int64
	digests  map[uint64]luafsm.Digest   // the digest of the state at each index
	onResult func(i int, result []byte) // an optional hook that receives the result of each committed command
}

// startTimeMs is the time, in Unix milliseconds, at which a fakeNode's clock starts.
const startTimeMs = 1_800_000_000_000

func newFakeNode(t testing.TB, path string, fs persist.FS) *fakeNode {
	return newFakeNodeSized(t, path, fs, 16<<10)
}

func newFakeNodeSized(t testing.TB, path string, fs persist.FS, segmentBytes int64) *fakeNode {
	t.Helper()
	w := &fakeNode{t: t, m: luafsm.New(luafsm.Options{}), rng: rand.New(rand.NewPCG(1, 2)), clock: startTimeMs, digests: map[uint64]luafsm.Digest{}, onResult: nothing}
	var err error
	w.dir, err = persist.Open(path, persist.Options{FS: fs, SegmentBytes: segmentBytes, History: persist.History{Bytes: 1 << 40}})
	w.must(err)
	t.Cleanup(func() { w.dir.Close() })
	w.must(w.dir.SetIdentity(persist.Identity{NodeID: 7, Name: "n1", Cluster: strings.Repeat("ab", 16)}))
	_, err = w.dir.Load()
	w.must(err)
	return w
}

func (w *fakeNode) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// commit stores the given commands as one log entry and applies them. The entry's timestamp is one
// second after that of the previous entry. commit returns the log index of the last command.
func (w *fakeNode) commit(cmds ...[]byte) uint64 {
	w.t.Helper()
	w.clock += 1000
	data := command.AppendBatchHead(nil, command.BatchHead{Clock: w.clock, Seed: w.rng.Uint64(), Count: len(cmds)})
	for _, c := range cmds {
		data = codec.AppendBytes(data, c)
	}
	e := raft.Entry{Index: w.m.Index() + raft.Index(len(cmds)), Term: 1, Span: uint32(len(cmds)), Kind: raft.EntryBatch, Data: data}
	w.must(w.dir.Append(raft.Save{HardState: &raft.HardState{Term: 1, Commit: w.m.Index()}, Entries: []raft.Entry{e}}))
	w.must(w.dir.Flush())
	w.m.Apply(e, &luafsm.Results{Each: w.onResult})
	w.digests[uint64(e.Index)] = w.m.Digest()
	return uint64(e.Index)
}

func call(object, method string, args ...any) []byte {
	b, err := client.EncodeArgs(args...)
	if err != nil {
		panic(err)
	}
	return command.AppendCall(nil, 0, 0, object, method, b)
}

func (w *fakeNode) deploy(s ...command.Script) uint64 {
	w.t.Helper()
	return w.commit(command.AppendDeploy(nil, 0, 0, s))
}

func builtinScript(t testing.TB, name string) command.Script {
	s, ok := scripts.Get(name + ".lua")
	if !ok {
		t.Fatalf("no %s in the library", name)
	}
	return s
}

// snapshot takes a snapshot and compacts the log.
func (w *fakeNode) snapshot() {
	w.t.Helper()
	s, err := w.dir.CreateSnapshot(w.m.Index(), 1, raft.Configuration{})
	w.must(err)
	v := w.m.Publish()
	defer v.Release()
	w.must(v.Dump(s))
	_, err = s.Finish()
	w.must(err)
	w.must(w.dir.Compact(w.m.Index()))
}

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
	w := newFakeNode(t, "n1", fs)
	w.deploy(builtinScript(t, "kv"))
	set := func(v any) uint64 { return w.commit(call("kv", "set", "other", v), call("kv", "set", "a", v)) }
	var want []uint64
	for i, v := range []string{"red", "red", "blue", "red", "red", "green", "red"} {
		index := set(v)
		// Writes 1 and 4 repeat the previous value, so Blame must not report them.
		if i != 1 && i != 4 {
			want = append([]uint64{index}, want...)
		}
		for j := range 50 {
			w.commit(call("kv", "set", "b", j))
		}
		w.snapshot()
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
	w := newFakeNode(t, "n1", fs)
	w.deploy(builtinScript(t, "counter"))
	// Commit entries of three calls each, so that each entry covers three log indexes.
	for i := range 300 {
		w.commit(call("counter", "inc"), call("counter", "inc"), call("counter", "inc"))
		if i%40 == 39 {
			w.snapshot()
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
	}{{startTimeMs + 1000, 1}, {startTimeMs + 1999, 1}, {startTimeMs + 2000, 4}, {startTimeMs + 150_500, 1 + 3*149}, {startTimeMs + 1e9, 901}, {startTimeMs, 0}} {
		if got, err := p.IndexAt(c.ms); err != nil || got != c.want {
			t.Errorf("%d ms behind the start is %d, %v; want %d", c.ms-startTimeMs, got, err, c.want)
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
	w := newFakeNode(t, "n1", fs)
	w.deploy(builtinScript(t, "counter"))
	const hour = 3_600_000
	var jumps []uint64 // the last index before each jump
	for i := range 1000 {
		index := w.commit(call("counter", "inc"))
		if i%17 == 0 {
			jumps = append(jumps, index)
			w.clock += hour
		}
	}
	p := open(t, "n1", fs)
	if n := len(p.files.Starts()); n < 5 {
		t.Fatalf("only %d segments", n)
	}
	for _, want := range jumps {
		m, err := p.At(context.Background(), want)
		w.must(err)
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

// TestGapInHistory deletes a segment from the middle of the history. Queries for an index or time
// in the resulting gap must fail, but queries on either side of it must still work.
func TestGapInHistory(t *testing.T) {
	ctx := context.Background()
	fs := persist.NewMemFS()
	w := newFakeNode(t, "n1", fs)
	w.deploy(builtinScript(t, "counter"))
	for range 10 {
		for range 100 {
			w.commit(call("counter", "inc"))
		}
		w.snapshot()
	}
	// Starts returns, for each log segment in order, the index of the last entry before that segment.
	starts := open(t, "n1", fs).files.Starts()
	// The gap is the half-open range of indexes (from, to]. Besides the entries of the deleted
	// segment, it includes the last entry before that segment, because only the deleted segment
	// recorded whether that entry was committed.
	from, to := uint64(starts[2])-1, uint64(starts[3])
	w.must(fs.Remove("n1/history/000003.wal"))
	p := open(t, "n1", fs)
	first, afterGap, err := p.First()
	if err != nil || !afterGap || first < to || first > to+100 {
		t.Fatalf("all is there from %d on, missing are %d to %d: %v", first, from+1, to, err)
	}
	last, _ := p.Last()
	for _, index := range []uint64{1, from - 1, from, from + 1, to - 1, to, to + 1, first - 1, first, first + 1, last} {
		var missing *MissingError
		m, err := p.At(ctx, index)
		if gone := index > from && index < first; (gone && !errors.As(err, &missing)) || (!gone && (err != nil || m.Digest() != w.digests[index])) {
			t.Fatalf("at %d, missing are %d to %d: %v", index, from+1, first-1, err)
		}
		// The error names the whole gap, even if the replay starts from a snapshot within it.
		if want := fmt.Sprintf("indexes %d to %d are", from+1, to); index > from && index <= to && !strings.Contains(err.Error(), want) {
			t.Errorf("at %d: %v; want %s missing", index, err, want)
		}
		// Past.Check verifies a state by replaying the log up to the next snapshot, and comparing
		// the result with that snapshot. It can't do that for the last states before the gap, and
		// must add a warning to Past.Doubts instead.
		p.Doubts = nil
		verified, err := p.Check(ctx, index)
		if unverifiable := index >= from-1 && index < first; err != nil || p.Inexact || verified == unverifiable || verified == (len(p.Doubts) > 0) {
			t.Fatalf("check at %d, missing are %d to %d: %v %v %v", index, from+1, to, verified, err, p.Doubts)
		}
		then, err := p.IndexAt(startTimeMs + 1000*int64(index))
		if gone := index >= from && index <= to; (gone && !errors.As(err, &missing)) || (!gone && (err != nil || then != index)) {
			t.Fatalf("second %d is %d, missing are %d to %d: %v", index, then, from+1, to, err)
		}
	}
	found, err := p.Blame(ctx, "counter", []lua.LValue{lua.LString("value")}, last, int(last))
	var missing *MissingError
	if !errors.As(err, &missing) || uint64(len(found)) != last-first {
		t.Errorf("%d of %d changes: %v", len(found), last-first, err)
	}
	r, err := p.Rehearse(ctx, []command.Script{builtinScript(t, "counter")}, first, last)
	if err != nil || r.Methods[0].Calls != last-first {
		t.Errorf("%+v, %v", r, err)
	}

	// Without the first segments, the snapshots from their time don't make history start earlier.
	w.must(fs.Remove("n1/history/000001.wal"))
	w.must(fs.Remove("n1/history/000002.wal"))
	if _, err := open(t, "n1", fs).IndexAt(startTimeMs); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("starts at index %d;", first)) {
		t.Errorf("history starts at index %d: %v", first, err)
	}
}

// A node installs a snapshot, and no call follows. A time before the snapshot's must not select it.
func TestTimeInFinalGap(t *testing.T) {
	for _, withEntry := range []bool{false, true} {
		fs := persist.NewMemFS()
		leader, w := newFakeNode(t, "leader", fs), newFakeNode(t, "n1", fs)
		for _, n := range []*fakeNode{leader, w} {
			n.deploy(builtinScript(t, "counter"))
			n.commit(call("counter", "inc"))
		}
		leader.commit(call("counter", "inc"))
		last := leader.commit(call("counter", "inc"))
		s, err := w.dir.CreateSnapshot(leader.m.Index(), 1, raft.Configuration{})
		w.must(err)
		w.must(leader.m.Publish().Dump(s))
		meta, err := s.Finish()
		w.must(err)
		save := raft.Save{Reset: &meta, HardState: &raft.HardState{Term: 1, Commit: meta.Index}}
		if withEntry { // a new leader's entry has no timestamp
			last++
			save.Entries = []raft.Entry{{Index: raft.Index(last), Term: 1, Span: 1, Kind: raft.EntryNoop}}
		}
		w.must(w.dir.Append(save))
		w.must(w.dir.Flush())

		p := open(t, "n1", fs)
		var missing *MissingError
		if index, err := p.IndexAt(leader.clock - 1); !errors.As(err, &missing) {
			t.Errorf("with an entry: %v; a time in the gap gives %d, %v", withEntry, index, err)
		}
		if index, err := p.IndexAt(leader.clock); err != nil || index != last {
			t.Errorf("with an entry: %v; the snapshot's time gives %d, %v; want %d", withEntry, index, err, last)
		}
	}
}

// ledgerScript is a simplified version of the built-in ledger object. The built-in one would make
// this test several times slower.
const ledgerScript = `local Ledger = object "ledger"
function Ledger:init() self.accounts, self.last = {}, {} end
function Ledger.replicated:deposit(to, amount)
  self.accounts[to] = (self.accounts[to] or 0) + amount
  return self.accounts[to]
end
function Ledger.replicated:withdraw(from, amount)
  if self.accounts[from] < amount then error("not enough") end
  self.accounts[from] = self.accounts[from] - amount
  return self.accounts[from]
end
function Ledger.replicated:transfer(from, to, amount)
  if self.accounts[from] < amount then error("not enough") end
  self.accounts[from] = self.accounts[from] - amount
  self.accounts[to] = self.accounts[to] + amount
  self.last = {from = from, to = to}
end
`

// Past.Rehearse replays recorded calls against a new script, and reports where the results differ.
// This test rehearses up to 100,000 calls against a ledger script with a deliberate bug in one
// method. The rehearsal must report that bug and nothing else.
func TestRehearsalFindsMutant(t *testing.T) {
	fs := persist.NewMemFS()
	w := newFakeNode(t, "n1", fs)
	correct := command.Script{Name: "ledger.lua", Source: ledgerScript}
	w.deploy(correct)
	calls := 100_000
	if effort.Quick() {
		calls = 5000
	}
	var batch [][]byte
	var transfersOf77 []int // the positions in batch of the transfers whose amount is 77
	want := uint64(0)
	w.onResult = func(i int, result []byte) {
		if slices.Contains(transfersOf77, i) && decode(result).Code == command.CodeOK {
			want++
		}
	}
	for i := range 50 {
		batch = append(batch, call("ledger", "deposit", fmt.Sprint("a", i), 1000))
	}
	for i := len(batch); i < calls; i++ {
		// Only the accounts a0 to a49 exist. The second account is sometimes a50, so that some
		// calls fail.
		a, b, amount := fmt.Sprint("a", w.rng.IntN(50)), fmt.Sprint("a", w.rng.IntN(51)), w.rng.IntN(200)+1
		switch w.rng.IntN(4) {
		case 0:
			batch = append(batch, call("ledger", "deposit", a, amount))
		case 1:
			batch = append(batch, call("ledger", "withdraw", a, amount))
		default:
			if amount == 77 {
				transfersOf77 = append(transfersOf77, len(batch))
			}
			batch = append(batch, call("ledger", "transfer", a, b, amount))
		}
		if len(batch) >= 100 {
			w.commit(batch...)
			batch, transfersOf77 = nil, nil
		}
		if i%20_000 == 0 {
			w.snapshot()
		}
	}
	p := open(t, "n1", fs)
	last, _ := p.Last()
	same, err := p.Rehearse(context.Background(), []command.Script{correct}, last-2000, last)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range same.Methods {
		if len(m.Differences) > 0 || m.Was != m.Now {
			t.Errorf("the same code: %s has %d differences, %d -> %d steps", m.Name, len(m.Differences), m.Was, m.Now)
		}
	}
	faulty := command.Script{Name: correct.Name, Source: strings.Replace(ledgerScript, "[to] + amount\n  self.last", "[to] + (amount == 77 and 76 or amount)\n  self.last", 1)}
	r, err := p.Rehearse(context.Background(), []command.Script{faulty}, 0, last)
	if err != nil {
		t.Fatal(err)
	}
	total := uint64(0)
	for _, m := range r.Methods {
		total += m.Calls
		if m.Name != "ledger:transfer" {
			if len(m.Differences) > 0 {
				t.Errorf("%s differs: %+v", m.Name, m.Differences[0])
			}
			continue
		}
		if len(m.Differences) != 1 || m.Differences[0].Kind != OtherState {
			t.Fatalf("%s: %d differences", m.Name, len(m.Differences))
		}
		if m.Differences[0].Calls != want || want == 0 {
			t.Errorf("%d calls differ, %d have the fault", m.Differences[0].Calls, want)
		}
	}
	if total+1 < uint64(calls)-100 || r.Untried > 0 || r.Migrates {
		t.Errorf("%d calls of %d, %d untried", total, calls, r.Untried)
	}
}

// TestRehearsalMigrates replays recorded calls against a newer version of the script. The rehearsal
// must first run the new script's migrate method, and then replay the calls on the migrated state.
// A later deploy of the old version in the history must not undo that.
func TestRehearsalMigrates(t *testing.T) {
	fs := persist.NewMemFS()
	w := newFakeNode(t, "n1", fs)
	script := func(version int, inc string) command.Script {
		return command.Script{Name: "c.lua", Source: fmt.Sprintf(`local C = object("c", {version = %d})
function C:init() self.n = 0 end
function C:migrate() self.n = self.n * 10 end
function C.replicated:inc() self.n = self.n + 1 %s return self.n %% 10 end`, version, inc)}
	}
	w.deploy(script(1, ""))
	w.commit(call("c", "inc"), call("c", "inc"))
	w.deploy(script(1, "local again = 1"))
	w.commit(call("c", "inc"), call("c", "inc"))
	p := open(t, "n1", fs)
	r, err := p.Rehearse(context.Background(), []command.Script{script(2, "")}, 2, 6)
	if err != nil {
		t.Fatal(err)
	}
	// The rehearsal starts after the first two calls, and migrates the counter from 2 to 20. The
	// method returns the counter modulo 10, so the last two calls return 1 and 2 instead of the
	// recorded 3 and 4.
	if !r.Migrates || len(r.Methods) != 1 || r.Methods[0].Calls != 2 || r.Methods[0].Differences[0].Calls != 2 {
		t.Errorf("%+v %+v", r, r.Methods)
	}
	if _, err := p.Rehearse(context.Background(), []command.Script{{Name: "c.lua", Source: "x"}}, 2, 6); err == nil {
		t.Error("a script that can't be compiled is rehearsed")
	}
}

// If a history was written by a build that computes different results, replaying its log does not
// reproduce its snapshots. Check, Blame and Rehearse must each warn of that mismatch in
// Past.Doubts.
func TestDoubts(t *testing.T) {
	fs := persist.NewMemFS()
	w := newFakeNode(t, "n1", fs)
	w.deploy(builtinScript(t, "counter"))
	w.commit(call("counter", "inc"))
	w.snapshot()
	first := w.commit(call("counter", "inc"))
	// Simulate a faulty build: apply one extra call to the state without writing it to the log.
	w.m.Apply(raft.Entry{Index: w.m.Index(), Span: 1, Kind: raft.EntryBatch,
		Data: codec.AppendBytes(command.AppendBatchHead(nil, command.BatchHead{Clock: w.clock, Count: 1}), call("counter", "inc"))}, &luafsm.Results{Each: nothing})
	w.snapshot()
	w.commit(call("counter", "inc"))
	p := open(t, "n1", fs)
	if verified, err := p.Check(context.Background(), 2); err != nil || !verified || len(p.Doubts) > 0 {
		t.Errorf("in front of it: %v %v", err, p.Doubts)
	}
	if verified, err := p.Check(context.Background(), first); err != nil || verified || len(p.Doubts) != 1 || !strings.Contains(p.Doubts[0].Text, "not exact after index 2:") {
		t.Errorf("where it is: %v %v", err, p.Doubts)
	}
	p.Doubts = nil
	last, _ := p.Last()
	if _, err := p.Blame(context.Background(), "counter", []lua.LValue{lua.LString("value")}, last, 10); err != nil || len(p.Doubts) != 1 {
		t.Errorf("blame: %v %v", err, p.Doubts)
	}
	p.Doubts = nil
	if _, err := p.Rehearse(context.Background(), []command.Script{builtinScript(t, "counter")}, 0, last); err != nil || len(p.Doubts) != 1 {
		t.Errorf("rehearsal: %v %v", err, p.Doubts)
	}
}

func accountsScript(version int, migrate string) command.Script {
	return command.Script{Name: "acc.lua", Source: fmt.Sprintf(`local A = object("acc", {version = %d, stepwise = true})
function A:init() self.data = {ann = 7, bob = 1} end
function A:migrate(_, i) i = i or 1 %s return i < 4 and i + 1 or nil end
function A.replicated:add(n) self.data.bob = self.data.bob + n return self.data.bob end`, version, migrate)}
}

func (w *fakeNode) finishMigrations() {
	for running, _ := w.m.Migrations(); running > 0; running, _ = w.m.Migrations() {
		w.commit(command.AppendTick(nil))
	}
}

// A migration step that writes to another object is not taken for a timer.
func TestBlameOfAnotherObjectsMigration(t *testing.T) {
	fs := persist.NewMemFS()
	w := newFakeNode(t, "n1", fs)
	w.commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.deploy(builtinScript(t, "counter"))
	w.deploy(accountsScript(1, ""))
	w.deploy(accountsScript(2, "if i == 2 then counter:inc() end"))
	w.finishMigrations()
	w.commit(call("counter", "inc"))
	found, err := open(t, "n1", fs).Blame(context.Background(), "counter", nil, uint64(w.m.Index()), 2)
	if err != nil || len(found) != 2 || found[0].Migrated || !found[1].Migrated {
		t.Errorf("%+v, %v", found, err)
	}
}

func TestBlameAcrossSnapshotsInMigration(t *testing.T) {
	fs := persist.NewMemFS()
	w := newFakeNode(t, "n1", fs)
	w.commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	created := w.deploy(accountsScript(1, ""))
	w.deploy(accountsScript(2, "if i == 1 then self.data.ann = 700 end"))
	w.snapshot()
	w.commit(command.AppendTick(nil))
	w.snapshot()
	w.finishMigrations()
	p, last := open(t, "n1", fs), uint64(w.m.Index())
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
	old, w := newFakeNode(t, "n0", fs), newFakeNode(t, "n1", fs)
	old.commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	old.deploy(accountsScript(1, ""))
	old.deploy(accountsScript(2, "if i == 1 then self.data.ann = 700 end"))
	w.m, w.clock = old.m, old.clock
	s, err := w.dir.CreateSnapshot(w.m.Index(), 1, raft.Configuration{})
	w.must(err)
	v := w.m.Publish()
	defer v.Release()
	w.must(v.Dump(s))
	meta, err := s.Finish()
	w.must(err)
	w.must(w.dir.Append(raft.Save{HardState: &raft.HardState{Term: 1, Commit: meta.Index}, Reset: &meta}))
	w.finishMigrations()
	last := uint64(w.m.Index())
	found, err := open(t, "n1", fs).Blame(context.Background(), "acc", []lua.LValue{lua.LString("data"), lua.LString("ann")}, last, 9)
	if !errors.As(err, new(*MissingError)) || len(found) != 1 || found[0].Index != last {
		t.Errorf("%+v, %v", found, err)
	}
}

// The recorded history contains a migration that ran in several steps, and a call that was
// postponed because it arrived during that migration. Rehearse must be able to replay such a
// history.
func TestRehearsalInSteps(t *testing.T) {
	fs := persist.NewMemFS()
	w := newFakeNode(t, "n1", fs)
	w.commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.deploy(accountsScript(1, ""))
	w.commit(call("acc", "add", 1))
	w.deploy(accountsScript(2, ""))
	during := w.commit(call("acc", "add", 1))
	w.finishMigrations()
	last := w.commit(call("acc", "add", 1))
	p := open(t, "n1", fs)
	for _, c := range []struct {
		version              int
		from, calls, untried uint64
	}{{3, 0, 2, 1}, {3, during, 1, 0}, {2, 0, 1, 2}} {
		r, err := p.Rehearse(context.Background(), []command.Script{accountsScript(c.version, "")}, c.from, last)
		if err != nil || r.Calls() != c.calls || r.Untried != c.untried || len(r.Methods[0].Differences) > 0 {
			t.Errorf("%+v: %+v, %v", c, r, err)
		}
	}
	if r, err := p.Rehearse(context.Background(), []command.Script{accountsScript(2, "")}, 0, last-1); err != nil || r.Calls() != 0 {
		t.Errorf("with only the migration's ticks: %+v, %v", r, err)
	}
	if _, err := p.Rehearse(context.Background(), []command.Script{accountsScript(3, `assert(i < 3, "a bug")`)}, 0, last); err == nil || !strings.Contains(err.Error(), "a bug; the migration of acc would halt at step 3") {
		t.Errorf("a later step that fails: %v", err)
	}
}

// A load brings back an overdue timer, which is released and fires in the same entry. With the rehearsed script, the
// loaded object is still migrating then, so that tick can't be compared.
func TestRehearsalOfTickAfterLoad(t *testing.T) {
	fs := persist.NewMemFS()
	w := newFakeNode(t, "n1", fs)
	withTimer := func(version int) command.Script {
		s := accountsScript(version, "")
		s.Source += "\n" + `function A.replicated:plan() after(1, "add", 1) end`
		return s
	}
	w.commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.deploy(withTimer(1))
	w.commit(call("acc", "plan"))

	var backup bytes.Buffer
	w.must(w.m.Publish().Dump(&backup))
	var pages luafsm.PageList
	plan, err := luafsm.Extract(&backup, []string{"acc"}, luafsm.Options{}, &pages)
	w.must(err)
	plan.Replace = true
	plan.Margin = 0
	w.commit(tick)
	w.commit(command.AppendLoadBegin(nil, 1, plan))
	for i, page := range pages {
		w.commit(command.AppendLoadPage(nil, 1, uint64(i+1), page))
	}
	w.commit(command.AppendLoadCommit(nil, 1, plan.Names()), command.AppendTimers(nil, command.RetryTimers, 0), tick)
	w.commit(call("acc", "plan"))
	last := w.commit(tick)

	r, err := open(t, "n1", fs).Rehearse(t.Context(), []command.Script{withTimer(2)}, 0, last)
	w.must(err)
	for _, m := range r.Methods {
		for _, d := range m.Differences {
			t.Errorf("%s at %d: %s, want no difference", m.Name, d.Index, d.Kind)
		}
	}
	if r.Calls() != 4 || r.Untried != 1 {
		t.Errorf("%d calls were compared and %d skipped, want 4 and 1", r.Calls(), r.Untried)
	}
}

// A retry gets the result of its first attempt with any scripts, so it proves nothing about them.
func TestRehearsalOmitsCallsThatDidNotRun(t *testing.T) {
	const session = 77
	fs := persist.NewMemFS()
	w := newFakeNode(t, "n1", fs)
	w.commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.deploy(accountsScript(1, ""))
	w.commit(command.AppendOpenChosen(nil, session, 1))
	add := command.AppendIn(nil, call("acc", "add", 1), session, 1, 0)
	first := w.commit(add)
	w.commit(add)
	last := w.commit(command.AppendIn(nil, call("acc", "add", 1), session+1, 1, 0)) // no such session
	p := open(t, "n1", fs)
	for _, version := range []int{1, 2} { // without and with a migration
		for from, want := range map[uint64]uint64{first - 1: 1, first: 0} {
			r, err := p.Rehearse(t.Context(), []command.Script{accountsScript(version, "")}, from, last)
			if err != nil || r.Calls() != want || r.Untried > 0 || r.Sampled > want {
				t.Errorf("version %d from index %d: want %d calls, got %+v, %v", version, from, want, r, err)
			}
		}
	}
}

func TestRehearsalLeavesOtherMigrationsToTheLog(t *testing.T) {
	fs := persist.NewMemFS()
	w := newFakeNode(t, "n1", fs)
	other := func(version int) command.Script {
		return command.Script{Name: "other.lua", Source: fmt.Sprintf(`local O = object("other", {version = %d})`, version)}
	}
	w.commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.deploy(accountsScript(1, ""), other(1))
	from := w.deploy(accountsScript(2, "self.data.bob = random(1e9)"))
	w.finishMigrations()
	last := w.commit(call("acc", "add", 1))
	r, err := open(t, "n1", fs).Rehearse(context.Background(), []command.Script{other(2)}, from, last)
	if err != nil || r.Calls() != 1 || len(r.Methods[0].Differences) > 0 {
		t.Errorf("%+v, %v", r, err)
	}
}

// When Rehearse replays recorded calls against a new script, that script loads the latest deployed
// Lua modules, not the ones that were deployed when the calls were made.
func TestRehearsalUsesPresentModules(t *testing.T) {
	fs := persist.NewMemFS()
	w := newFakeNode(t, "n1", fs)
	script := func(function string) command.Script {
		return command.Script{Name: "c.lua", Source: `local m, C = require("m"), object "c" function C.replicated:get() return m.` + function + `() end`}
	}
	w.commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.deploy(script("old"), command.Script{Name: "m.lua", Source: `return {old = function() return 1 end}`})
	w.commit(call("c", "get"))
	last := w.deploy(command.Script{Name: "m.lua", Source: `local function f() return 1 end return {old = f, new = f}`})
	r, err := open(t, "n1", fs).Rehearse(context.Background(), []command.Script{script("new")}, 0, last)
	if err != nil || r.Calls() != 1 || len(r.Methods[0].Differences) > 0 {
		t.Errorf("%+v, %v", r, err)
	}
}
