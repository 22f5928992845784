package state

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// size returns the size of a section with m's content. It is written from docs/internals/FORMATS.md,
// independently of size.go.
func (m *modelTable) size(discount bool) int64 { return m.sizeAs(false, discount) }

func (m *modelTable) sizeAs(record, discount bool) int64 {
	var fields, others int64
	for k, v := range m.vals {
		name, named := k.(string)
		text, isText := v.(string)
		_, isBool := v.(bool)
		switch sub, nested := v.(*modelTable); {
		case nested:
			others += int64(64+len(name)) + sub.sizeAs(discount && len(sub.vals) <= 20, discount)
		case !record || !named:
			others += int64(64 + len(name) + len(text))
		case isBool:
			fields += int64(32 + max(len(name), 12))
		case isText:
			fields += int64(40 + max(len(name), 12) + max(len(text), 12))
		default:
			fields += int64(40 + max(len(name), 12))
		}
	}
	if others == 0 && len(m.vals) <= 6 {
		fields = max(fields-64, 0)
	}
	return 128 + fields + others
}

// A table grows beyond the size of a record and shrinks again, with values of each kind. Its size
// always follows the model, never exceeds the size without the discount, and never rises with a deletion.
func TestSizeOfAChangingRecord(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 0))
		record := &modelTable{vals: map[any]any{}}
		root := &modelTable{vals: map[any]any{"record": record}}
		s := buildStore(t, root, r)
		s.NoFastPaths = seed%3 == 0
		table := tableAt(s.Root(), "record")
		write := func(step string, change func()) {
			s.Begin()
			change()
			must(s.Commit())
			if got := s.Root().Size(); got != root.size(true) || got > root.size(false) {
				t.Fatalf("seed %d, %s: the size of %v is %d, want %d, and at most %d", seed, step, record.vals, got, root.size(true), root.size(false))
			}
		}
		for len(record.vals) < 23 {
			name := strings.Repeat("k", r.IntN(30))
			record.vals[name] = []any{true, 0.5, strings.Repeat("v", r.IntN(30))}[r.IntN(3)]
			write("set", func() { set(table, name, toLua(record.vals[name])) })
			for _, i := range []float64{1, 2} {
				record.vals[i] = true
				write("insert", func() { must(table.Insert(1, lua.LTrue)) })
			}
			for _, i := range []float64{2, 1} {
				delete(record.vals, i)
				write("remove", func() { table.Remove(1) })
			}
		}
		for _, name := range record.keys() {
			before := s.Size()
			delete(record.vals, name)
			write("delete", func() { set(table, name.(string), lua.LNil) })
			if s.Size() > before {
				t.Fatalf("seed %d: a deletion has raised the size from %d to %d", seed, before, s.Size())
			}
		}
	}
}

// The discount is turned off and on between random calls. The store, a dump of it, and a fork of the
// version from before the change must all count as the model does.
func TestEveryWayToCountAgrees(t *testing.T) {
	for seed := range uint64(30) {
		w := newModeledStore(seed)
		check := func(what string, got, want int64) {
			if got != want {
				t.Fatalf("seed %d: %s is %d, want %d", seed, what, got, want)
			}
		}
		for _, discount := range []bool{true, false, true, false} {
			for range 15 {
				w.randomCall()
			}
			check("the size after calls", w.s.Root().Size(), w.m.size(discount))
			v := w.s.Publish()
			w.s.SetDiscount(!discount)
			check("the size after the change", w.s.Root().Size(), w.m.size(!discount))
			check("the size of the store", w.s.Size(), w.s.Root().contribution().sizes().unpacked)

			dump := snapshotOf(t, v)
			measured, discounts := int64(TableBytes), int64(0)
			must(MeasureEntries(bytes.NewReader(dump), func(e MeasuredEntry) {
				measured += e.Bytes
				discounts += e.Discount
			}))
			check("the size of a dump", measured, w.m.size(true))
			check("the size of a dump without the discount", measured+discounts, w.m.size(false))

			s, _ := v.Fork()
			fork := &modeledStore{s: s, m: w.m.clone(), r: w.r}
			s.Begin()
			for range 20 {
				fork.randomWrite()
			}
			must(s.Commit())
			check("the growth of a fork", s.Growth([]string{ObjectsSection}, math.MinInt64), fork.m.size(discount)-w.m.size(discount))
			v.Release()
		}
	}
}

func TestLostDiscountMatchesTheModel(t *testing.T) {
	effort.Long(t)
	for seed := range uint64(30) {
		check := func(w *modeledStore) {
			discounts := func() int64 { return w.m.size(false) - w.m.size(true) }
			before := discounts()
			w.s.Admit = func() error {
				if got, want := w.s.LostDiscount([]string{ObjectsSection}), before-discounts(); got != want {
					t.Fatalf("seed %d, fork %v: lost %d bytes, want %d", seed, w.s.fork != nil, got, want)
				}
				return nil
			}
			w.s.Begin()
			for range 20 {
				w.randomWrite()
			}
			must(w.s.Commit())
		}
		w := newModeledStore(seed)
		for range 20 {
			v := w.s.Publish()
			s, _ := v.Fork()
			fork := &modeledStore{s: s, m: w.m.clone(), r: w.r}
			check(w)
			check(fork)
			v.Release()
		}
	}
}

// BenchmarkSetDiscount measures the pause of the upgrade to machine version 7, for a million records.
func BenchmarkSetDiscount(b *testing.B) {
	s := newStoreWithRows(1_000_000, func(row *Table, i int) {
		fillKeys(row, 4, "")
		set(row, "name", lua.LString(fmt.Sprint("name ", i)))
	})
	for b.Loop() {
		s.SetDiscount(s.noDiscount)
	}
}
