package state

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm/internal/ordered"
	lua "github.com/yuin/gopher-lua"
)

// writeMember makes one write in a transaction of its own.
func writeMember(t *testing.T, set *Table, key string, v lua.LValue) {
	set.Store().Begin()
	succeed(t, set.SetString(key, v))
	succeed(t, set.Store().Commit())
}

// entryOf returns the entry of an index on one field.
func entryOf(field string, id int) string {
	return string(ordered.Append(ordered.Append(nil, lua.LString(field)), lua.LNumber(id)))
}

func noise(r *rand.Rand, n int) string {
	text := make([]byte, n)
	for i := range text {
		text[i] = byte('0' + r.IntN(64))
	}
	return string(text)
}

type memberKind struct {
	name string
	make func(r *rand.Rand, i int) string
}

// noiseKind has keys that share next to nothing, and take turns among the given lengths.
func noiseKind(lengths ...int) memberKind {
	return memberKind{fmt.Sprint(lengths, " bytes"), func(r *rand.Rand, i int) string { return noise(r, lengths[i%len(lengths)]) }}
}

func memberKinds() []memberKind {
	return []memberKind{
		noiseKind(10),
		noiseKind(inlineMax + 2),
		noiseKind(76), // two UUIDs
		noiseKind(300),
		noiseKind(6),
		noiseKind(inlineMax),
		noiseKind(8, 8, inlineMax+2),
		{"tag", func(_ *rand.Rand, i int) string { return entryOf(fmt.Sprint("tag", i%250), i) }},
		{"email", func(r *rand.Rand, i int) string { return entryOf(fmt.Sprint("user", r.IntN(1e7), "@example.com"), i) }},
		{"ascending", func(_ *rand.Rand, i int) string { return entryOf("", i) }},
	}
}

// heapWithoutShapes returns the live heap, less the cache that all stores share.
func heapWithoutShapes() float64 {
	clear(shapes[:])
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// worstHeapRatio fills sets, and then thins them out at random. It returns the most that they take for each byte of their size.
func worstHeapRatio(t *testing.T, kind memberKind, count, each int) (worst float64) {
	s, r := NewStore(), rand.New(rand.NewPCG(1, 2))
	s.CountRebates(true)
	sets, keys := make([]*Table, count), make([]string, count*each)
	for i := range keys {
		keys[i] = kind.make(r, i)
	}
	order := r.Perm(len(keys))
	empty := heapWithoutShapes()
	for i := range sets {
		s.Begin()
		sets[i] = renewSet(t, s, fmt.Sprint("shop", i, " rows city"))
		succeed(t, s.Commit())
	}
	for i, key := range keys {
		writeMember(t, sets[i/each], strings.Clone(key), lua.LTrue)
	}
	for left := len(keys); left > len(keys)/12; left = left * 3 / 4 {
		for ; len(order) > left; order = order[1:] {
			writeMember(t, sets[order[0]/each], keys[order[0]], lua.LNil)
		}
		s.spares = spares{} // they don't grow with the state
		worst = max(worst, (heapWithoutShapes()-empty)/float64(s.Size()))
	}
	return worst
}

// docs/reference/MEMORY.md promises this bound, for one large index as for thousands of tiny ones.
func TestSetsTakeAboutTheirSize(t *testing.T) {
	effort.Long(t)
	const most = 1.6
	kinds := memberKinds()
	for length := 17; length < 300; length += 48 { // just above the allocator's sizes
		kinds = append(kinds, noiseKind(length))
	}
	sizes := []struct{ sets, each int }{{1, 30_000}, {2000, 10}, {2000, 1}, {2000, 21}, {1000, 40}, {100, 300}}
	for _, kind := range kinds[:effort.Pick(2, 4, len(kinds))] {
		for _, size := range sizes[:effort.Pick(2, 2, len(sizes))] {
			ratio := worstHeapRatio(t, kind, size.sets, size.each)
			t.Logf("%s in %d sets of %d: %.2f times their size", kind.name, size.sets, size.each, ratio)
			if ratio > most {
				t.Errorf("got %.2f, want at most %.1f", ratio, most)
			}
		}
	}
}

// The count follows docs/internals/FORMATS.md. So no set counts more than without rebates, and no removal increases a size.
func TestRebateFollowsItsFormula(t *testing.T) {
	for _, lengths := range [][]int{{3}, {13}, {191}, {192}, {300}, {3, 1000, 40}} {
		set, plain := setIn(newSetStore(t, true), nil), setIn(newSetStore(t, true), nil)
		plain.Store().CountRebates(false)
		credits := 0
		write := func(i int, v lua.LValue, sign int) {
			key := fmt.Sprintf("%0*d", lengths[i%len(lengths)], i)
			before := set.Size()
			writeMember(t, set, key, v)
			writeMember(t, plain, key, v)
			credits += sign * max(64-len(key)/4, 16)
			want := plain.Size() - int64(max(credits-1280, 0))
			if set.Size() != want || int64(sign)*(want-before) < 0 {
				t.Fatalf("lengths %v: setting member %d to %v takes the size from %d to %d, want %d", lengths, i, v, before, set.Size(), want)
			}
		}
		for i := range 100 {
			write(i, lua.LTrue, 1)
		}
		for i := range 100 {
			write(i, lua.LNil, -1)
		}
	}
}

// Only its place makes a table a set. One with the same entries in an object, or in a load's copy of one, counts in full.
func TestOnlySetsGetARebate(t *testing.T) {
	from := setIn(newSetStore(t, true), nil)
	for i := range 100 {
		writeMember(t, from, fmt.Sprint(i), lua.LTrue)
	}
	for _, c := range []struct {
		section, key string
		isSet        bool
	}{{DuplicatesSection, testSetKey, true}, {StagedSection, testSetKey, true}, {StagedSection, "shop", false}, {ObjectsSection, testSetKey, false}} {
		var page []byte
		pager := Pager{Emit: func(b []byte) error { page = b; return nil }}
		pager.Add(lua.LString(c.key), from)
		pager.Finish()
		u := setRun{T: t, s: NewStore()}
		u.s.CountRebates(true)
		u.s.Begin()
		succeed(t, u.s.Section(c.section).MergePage(page))
		succeed(t, u.s.Commit())
		again, err := Restore(strings.NewReader(u.dump(u.s.Publish())))
		succeed(t, err)
		again.CountRebates(true)
		size := u.s.Section(c.section).GetString(nil, c.key).(*Table).Size()
		if (size == from.Size()) != c.isSet || again.Size() != u.s.Size() {
			t.Errorf("%+v counts %d, and a set %d; the state %d, and %d after a restore", c, size, from.Size(), u.s.Size(), again.Size())
		}
	}
}
