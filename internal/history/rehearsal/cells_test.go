package rehearsal

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luastd"
)

// A walk adds cells in the order of their keys, so rows must sort like those, at any depth.
func TestRowsSortLikeKeys(t *testing.T) {
	keys := []lua.LValue{lua.LFalse, lua.LTrue}
	for _, n := range []float64{math.Inf(-1), -1e300, -2, -0.5, 0, 0.5, 1, 2, 256, 1 << 53, math.Inf(1)} {
		keys = append(keys, lua.LNumber(n))
	}
	for _, s := range []string{"", "\x00", "\x00\x00", "\x00\x01", "\x01", "a", "a\x00", "a\x00s", "ab", "\xff"} {
		keys = append(keys, lua.LString(s))
	}
	slices.SortFunc(keys, luastd.CompareKeys)
	var last row
	for _, instance := range []int{0, 1, 256} {
		for _, outer := range keys {
			for _, inner := range keys {
				r := instanceRow(instance).below(outer).below(inner)
				if r <= last || r.instance() != instance {
					t.Fatalf("the row for %d, %q, %q is %q, and follows %q", instance, outer, inner, r, last)
				}
				last = r
			}
		}
	}
}

// Cells of many pages return what was added, whatever the order of the lookups.
func TestCellsAcrossPages(t *testing.T) {
	const rows = 3000
	rowOf := func(i int) row { return instanceRow(0).below(lua.LNumber(i)) }
	values := []lua.LValue{nil, lua.LFalse, lua.LNumber(-0.25), lua.LNumber(1 << 60), lua.LString("\xff"), lua.LString(strings.Repeat("x", 700))}
	random := rand.New(rand.NewPCG(1, 1))
	want := map[row]lua.LValue{}
	c := new(cells)
	for i := 10; i < rows-10; i += 1 + random.IntN(3) {
		want[rowOf(i)] = values[random.IntN(len(values))]
		c.add(rowOf(i), want[rowOf(i)])
	}
	order := random.Perm(rows)
	for _, i := range slices.Concat(slices.Sorted(slices.Values(order)), order[:300]) {
		if got := c.get(rowOf(i)); got != want[rowOf(i)] {
			t.Fatalf("row %d has %v, want %v", i, got, want[rowOf(i)])
		}
	}
	count := 0
	for r, v := range c.all() {
		count++
		if v != want[r] {
			t.Fatalf("the loop has found %v in row %q, want %v", v, r, want[r])
		}
	}
	if count != len(want) || len(c.pages) < 3 {
		t.Errorf("the loop has found %d cells in %d pages, want %d in several", count, len(c.pages), len(want))
	}
}

// Most columns are the same before and after a migration. Comparing those decodes no cell, which would allocate.
func TestUnchangedCellsAreNotDecoded(t *testing.T) {
	const rows = 10_000
	column := func(last string) *cells {
		c := new(cells)
		for i := range rows {
			c.add(instanceRow(i), lua.LString("same"))
		}
		c.add(instanceRow(rows), lua.LString(last))
		return c
	}
	before, after, changed := column("old"), column("old"), column("new")
	allocations := testing.AllocsPerRun(1, func() {
		if !before.equal(after) || !before.within(after) || before.without(after).len() > 0 {
			t.Error("equal columns differ")
		}
	})
	if allocations > rows/100 {
		t.Errorf("comparing %d rows took %.0f allocations", rows, allocations)
	}
	if before.equal(changed) || before.within(changed) || before.without(changed).len() != 1 {
		t.Error("a change in the last row was overlooked")
	}
}

// The number of passes, which follows the memory, changes no result.
func TestWithoutValuesInPasses(t *testing.T) {
	multiples := func(of int) *cells {
		c := new(cells)
		for i := 0; i < 600; i += of {
			c.add(instanceRow(i), lua.LNumber(i))
		}
		return c
	}
	want := multiples(1).filter(func(r row, _ lua.LValue) bool { return r.instance()%2 != 0 && r.instance()%3 != 0 })
	for _, valuesMax := range []int{50, 1000} {
		left := withoutValues([]*cells{multiples(1), multiples(6)}, []*cells{multiples(2), multiples(3)}, valuesMax)
		if !left[0].equal(want) || left[1].len() != 0 {
			t.Errorf("with %d values at a time, %d and %d cells are left, want %d and 0", valuesMax, left[0].len(), left[1].len(), want.len())
		}
	}
}
