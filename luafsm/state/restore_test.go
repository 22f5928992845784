package state

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// tableKinds lists kinds of table that take different code paths in Restore. Each function fills in
// the table t, which is row number i of a test state.
var tableKinds = map[string]func(t *Table, i int){
	"record": func(t *Table, i int) {
		set(t, "id", lua.LNumber(i))
		set(t, "owner", lua.LString(fmt.Sprint("user", i)))
		set(t, "cents", lua.LNumber(5000))
		set(t, "opened", lua.LNumber(1798274640.123))
		set(t, "currency", lua.LString("EUR"))
	},
	"nested": func(t *Table, i int) {
		address := t.Store().NewTable(0, 0)
		set(address, "city", lua.LString("Oslo"))
		set(address, "", lua.LTrue)
		set(t, "address", address)
		set(t, fmt.Sprint("optional", i%3), t.Store().EmptyList())
		must(t.SetIndex(1, lua.LFalse))
	},
	"fields that come and go": func(t *Table, i int) {
		for j := range 5 {
			if i>>j&1 == 0 {
				set(t, fmt.Sprint(":", j), []lua.LValue{lua.LTrue, lua.LString("a"), t.Store().EmptyList()}[i/(j+2)%3])
			}
		}
	},
	"long record": func(t *Table, i int) { // its equal fields span more than repeatMax bytes
		for j := range 20 {
			set(t, fmt.Sprint("field:", j), lua.LString(strings.Repeat("v", j*j%150)))
		}
		set(t, fmt.Sprint("field:", i%20), lua.LNumber(i/40))
	},
	"8 unique keys":   func(t *Table, i int) { fillKeys(t, 8, fmt.Sprint(i)) },
	"31 unique keys":  func(t *Table, i int) { fillKeys(t, 31, fmt.Sprint(i)) },
	"100 unique keys": func(t *Table, i int) { fillKeys(t, 100, fmt.Sprint(i)) },
	"20 long keys":    func(t *Table, _ int) { fillKeys(t, 20, strings.Repeat("k", shapeKeyBytes)) },
	"list of 200":     func(t *Table, _ int) { fillIndexes(t, 200, 1) },
	"5 with holes":    func(t *Table, _ int) { fillIndexes(t, 5, 3) },
	"20 with holes":   func(t *Table, _ int) { fillIndexes(t, 20, 3) },
	"100 with holes":  func(t *Table, _ int) { fillIndexes(t, 100, 3) },
	"every kind of key": func(t *Table, i int) {
		fillIndexes(t, i%140, 1)
		fillIndexes(t, i%7, 1000)
		fillKeys(t, i%40, "")
		must(t.Set(lua.LTrue, lua.LTrue))
		must(t.Set(lua.LNumber(-1), lua.LTrue))
		must(t.Set(lua.LNumber(1500.5), lua.LTrue))
	},
}

func fillKeys(t *Table, n int, prefix string) {
	for j := range n {
		set(t, fmt.Sprint(prefix, ":", j), lua.LNumber(j))
	}
}

func fillIndexes(t *Table, n, step int) {
	for j := 1; j <= n; j++ {
		must(t.SetIndex(j*step, lua.LNumber(j)))
	}
}

func newStoreWithRows(n int, fill func(*Table, int)) *Store {
	s := NewStore()
	s.Begin()
	for i := range n {
		row := s.NewTable(0, 0)
		fill(row, i)
		set(s.Root(), fmt.Sprint("row", i), row)
	}
	must(s.Commit())
	return s
}

// After a table is restored from a snapshot, lookups must find all its keys. Writes to it must have
// the same effect and the same cost as writes to the original table.
func TestRestoredTablesActLikeTheOriginals(t *testing.T) {
	effort.Long(t)
	const rows = 1100 // enough rows for a three-level B-tree
	for name, fill := range tableKinds {
		original := newStoreWithRows(rows, fill)
		v := original.Publish()
		restored, err := Restore(bytes.NewReader(snapshotOf(t, v)))
		v.Release()
		if err != nil {
			t.Fatal(name, ": ", err)
		}
		checkNodes(t, restored.Root().cur.Load().tree)
		if err := checkMatchesModel(nil, restored.Root(), modelOf(original.Root())); err != nil {
			t.Fatal(name, ": ", err)
		}
		var results [2]string
		for i, s := range []*Store{original, restored} {
			s.Slots, s.Work, s.Moves, s.Bytes = 0, 0, 0, 0
			r := rand.New(rand.NewPCG(1, 2))
			s.Begin()
			for range 3 * rows {
				row := fmt.Sprint("row", r.IntN(rows))
				switch x, ok := TableOf(s.Root().GetString(nil, row)); {
				case !ok || r.IntN(8) == 0:
					set(s.Root(), row, lua.LNil)
				case r.IntN(2) == 0:
					must(x.SetIndex(1+r.IntN(6), []lua.LValue{lua.LNil, lua.LTrue}[r.IntN(2)]))
				default:
					set(x, fmt.Sprint(":", r.IntN(50)), []lua.LValue{lua.LNil, lua.LTrue}[r.IntN(2)])
				}
			}
			must(s.Commit())
			results[i] = fmt.Sprint(s.Slots, s.Work, s.Moves, s.Bytes, s.Size(), s.Digest())
		}
		if results[0] != results[1] {
			t.Errorf("%s: the original has %s, the restored store %s", name, results[0], results[1])
		}
		if !bytes.Equal(snapshotOf(t, original.Publish()), snapshotOf(t, restored.Publish())) {
			t.Errorf("%s: the dumps differ after the same writes", name)
		}
	}
}

// The test writes a snapshot of two tables with the same keys, and then alters one key of the
// second table so that its keys are out of order. Restore must reject the snapshot, even if the
// keys before the altered one match the first table's, whose order it has already checked.
func TestRestoreRejectsUnsortedKeysAfterRepeatedOnes(t *testing.T) {
	snapshot := snapshotOf(t, newStoreWithRows(2, func(t *Table, _ int) { fillKeys(t, 3, "key") }).Publish())
	for from, to := range map[string]string{"key:0": "key:1", "key:1": "key:2", "key:2": "key:0"} {
		bad := bytes.Clone(snapshot)
		copy(bad[bytes.LastIndex(bad, []byte(from)):], to)
		if _, _, err := restore(bytes.NewReader(bad), nil); err == nil || !strings.Contains(err.Error(), "canonical order") {
			t.Errorf("%s instead of %s: %v", to, from, err)
		}
	}
}

// Garbage collection is off while a node restores its snapshot, so a restore must produce little garbage.
func TestRestoreLeavesLittleGarbage(t *testing.T) {
	effort.Long(t)
	for name, fill := range tableKinds {
		snapshot := snapshotOf(t, newStoreWithRows(2000, fill).Publish())
		// Empty the cache of shapes (the key lists that small tables share) first. Evictions from
		// it during the restore would free memory and distort the measurement.
		for i := range shapes {
			for w := range shapeWays {
				shapes[i][w].Store(nil)
			}
		}
		var before, after runtime.MemStats
		empty := liveHeapBytes()
		runtime.ReadMemStats(&before)
		s, err := Restore(bytes.NewReader(snapshot))
		must(err)
		runtime.ReadMemStats(&after)
		allocated, live := after.TotalAlloc-before.TotalAlloc, liveHeapBytes()-empty
		if buffers := uint64(5 * dumpChunk); allocated > live*3/2+buffers {
			t.Errorf("%s: %d bytes allocated for a state of %d", name, allocated, live)
		}
		runtime.KeepAlive(s)
		runtime.KeepAlive(snapshot)
	}
}

func BenchmarkRestoreRecords(b *testing.B) {
	const rows = 300_000
	snapshot := snapshotOf(b, newStoreWithRows(rows, tableKinds["record"]).Publish())
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Restore(bytes.NewReader(snapshot)); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(rows*float64(b.N)/b.Elapsed().Seconds(), "records/s")
}
