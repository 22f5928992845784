package state

import (
	"bytes"
	"slices"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// checkDiffering compares Differing with a walk over all entries, in two tables and all those below them.
// It returns the number of differences.
func checkDiffering(t *testing.T, a *Table, viewA *Version, b *Table, viewB *Version) (differences int) {
	t.Helper()
	differ := func(inA, inB lua.LValue) bool {
		encodedA, err := AppendValue(nil, viewA, inA, Limits{})
		must(err)
		encodedB, err := AppendValue(nil, viewB, inB, Limits{})
		must(err)
		return !bytes.Equal(encodedA, encodedB)
	}
	var got, want []lua.LValue
	a.Each(viewA, func(k, inA lua.LValue) bool {
		inB := b.Get(viewB, k)
		if !differ(inA, inB) {
			return true
		}
		want = append(want, k)
		subA, _ := TableOf(inA)
		subB, _ := TableOf(inB)
		if subA != nil && subB != nil {
			differences += checkDiffering(t, subA, viewA, subB, viewB)
		}
		return true
	})
	b.Each(viewB, func(k, _ lua.LValue) bool {
		if a.Get(viewA, k) == lua.LNil {
			want = append(want, k)
		}
		return true
	})
	Differing(a, viewA, b, viewB, func(k, inA, inB lua.LValue) bool {
		if differ(inA, inB) {
			got = append(got, k)
		}
		return true
	})
	if !slices.Equal(got, want) {
		t.Fatalf("the differing keys are %v, want %v", got, want)
	}
	return differences + len(want)
}

// After random calls, a store is compared with an earlier version, a clone and a restored copy. Half of the stores are packed.
func TestDifferingMissesNothing(t *testing.T) {
	differences := 0
	for seed := range uint64(8) {
		w := newModeledStore(seed)
		w.s.CountSavings(true)
		for range 20 {
			if seed%2 == 0 {
				w.s.PackAhead(1)
			}
			restored := restoredPacked(t, w.s)
			clone := cloneOf(w.s)
			before := w.s.Publish()
			for range 4 {
				w.randomCall()
			}
			differences += checkDiffering(t, before.Root(), before, w.s.Root(), nil)
			differences += checkDiffering(t, w.s.Root(), nil, clone.Root(), nil)
			differences += checkDiffering(t, restored.Root(), nil, w.s.Root(), nil)
			before.Release()
		}
	}
	if differences == 0 {
		t.Error("the calls have changed nothing")
	}
}

func TestDifferingInLargeTables(t *testing.T) {
	for seed := range uint64(4) {
		l := newLargeTableFixture(seed)
		for _, writes := range []int{2000, 1, 300} {
			before := l.s.Publish()
			l.s.Begin()
			l.writeRandomly(writes, true)
			must(l.s.Commit())
			checkDiffering(t, l.t, before, l.t, nil)
			checkDiffering(t, l.t, nil, l.t, before)
			before.Release()
		}
	}
}

// A fork changes a packed record, whose parent still holds the same bytes.
func TestDifferingSeesAFork(t *testing.T) {
	s, object := newStoreWithPackedRecord(t)
	v := s.Publish()
	defer v.Release()
	fork, view := v.Fork()
	fork.Begin()
	own, _ := TableOf(fork.Root().GetString(view, "o"))
	record, _ := TableOf(own.GetString(view, "record"))
	must(record.SetString("text", lua.LString("changed")))
	for _, changed := range []*Table{own, object} {
		if n := checkDiffering(t, object, v, changed, view) + checkDiffering(t, changed, view, object, v); n != 4 {
			t.Errorf("%d differences, want the record and its field in both directions", n)
		}
	}
}

// Of many equal records, only enough are visited for the caller to stop the comparison.
func TestDifferingPassesOverEqualRecords(t *testing.T) {
	loose, list := newObjectStore()
	addRecords(loose, list, skippedInARowMax+1, 0)
	dense := restoredPacked(t, loose)
	for name, pair := range map[string][2]*Store{
		"a clone":          {loose, cloneOf(loose)},
		"a packed clone":   {dense, cloneOf(dense)},
		"a second restore": {dense, restoredPacked(t, loose)},
	} {
		a, _ := TableOf(pair[0].Root().GetString(nil, "o"))
		b, _ := TableOf(pair[1].Root().GetString(nil, "o"))
		visits := 0
		Differing(a, nil, b, nil, func(_, _, _ lua.LValue) bool {
			visits++
			return true
		})
		if visits < 1 || visits > 10 { // a restore leaves a few records unpacked
			t.Errorf("%s: %d records were visited, want 1 to 10", name, visits)
		}
	}
}
