package state

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// A watchedScratch counts the bytes that pass through it.
type watchedScratch struct {
	MemoryScratch
	read, written, longest int
	announced              int
}

func (w *watchedScratch) Write(b []byte) (int64, bool) {
	w.written += len(b)
	w.longest = max(w.longest, len(b))
	return w.MemoryScratch.Write(b)
}

func (w *watchedScratch) Read(b []byte, at int64) {
	w.read += len(b)
	w.MemoryScratch.Read(b, at)
}

func (w *watchedScratch) ReadAhead(_, _ int64) { w.announced++ }

func (w *watchedScratch) pageCount() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.pages)
}

// newSpillingStore is like newObjectStore, with a Spill that caches one page.
func newSpillingStore(room int64) (*Store, *Table, *watchedScratch) {
	s, object := newObjectStore()
	scratch := new(watchedScratch)
	s.SetSpill(NewSpill(scratch, 0), room)
	return s, object, scratch
}

// commitAndSpill runs a transaction, and then packs and spills as the state machine does.
func commitAndSpill(s *Store, writes func()) {
	s.Begin()
	writes()
	must(s.Commit())
	s.Pack(s.SpillRoom())
	s.Spill()
}

func finishRound(s *Store) {
	for s.PackAhead(1) || s.SpillAhead() {
	}
}

func textOf(i, length int) lua.LString { return lua.LString(fmt.Sprintf("%0*d", length, i)) }

// warmBytes returns the memory of the entries in t and below that could spill.
func warmBytes(t *Table) (bytes int) {
	t.at(nil).cellsAfter(noKey, func(c *cell) bool {
		if sub, ok := TableOf(c.val.value()); ok {
			bytes += warmBytes(sub)
		}
		bytes += spillableBytes([]cell{*c})
		return true
	})
	return bytes
}

// randomCells returns up to a leaf's worth of sorted entries of all kinds. Some can't spill.
func randomCells(c *randomCall) (cells []cell) {
	lengths := []int{0, 5, packedText - 1, packedText, 1000, coldEntryMax, coldEntryMax + 1}
	for range 1 + c.IntN(intsMax) {
		k := KeyOf(c.key()).k
		if c.IntN(2) == 0 {
			k = stringKey(string(textOf(c.IntN(1000), lengths[c.IntN(len(lengths))])))
		}
		if i, found := search(cells, k); !found {
			cells = slices.Insert(cells, i, cellOf(k, wordOf(randomStoredValue(c, k, lengths[c.IntN(len(lengths))]))))
		}
	}
	return cells
}

func randomStoredValue(c *randomCall, k key, length int) lua.LValue {
	if c.IntN(3) == 0 {
		return textOf(c.IntN(10), length)
	}
	v := c.value(1)
	t, isTable := TableOf(v)
	if !isTable {
		return v
	}
	if _, small := smallSizes(t, nil); !small || c.IntN(5) == 0 {
		return t
	}
	b, _ := appendPacked(nil, t)
	return packedAt(b).cloneFor(k, packedAt(b).hash())
}

func describeCells(cells []cell) string {
	var b strings.Builder
	for _, it := range cells {
		v := it.val.value()
		if p, isPacked := v.(*packed); isPacked {
			v = lua.LString(p.appendWithoutStamp(nil))
		}
		fmt.Fprintf(&b, "%v = %T %q\n", it.key(), v, v)
	}
	return b.String()
}

// A leaf's pages and overlay hold its entries, whatever they are and however often some are overwritten.
func TestPagesHoldTheirEntries(t *testing.T) {
	split := 0
	for seed := range effort.EachSeed[uint64](t, 30, 300, 2000) {
		s, _, scratch := newSpillingStore(1)
		c := &randomCall{Rand: rand.New(rand.NewPCG(seed, 4)), s: s}
		want := randomCells(c)
		leaf := &node{epoch: s.epoch, skip: -1, items: slices.Clone(want)}
		for round := range 4 {
			if leaf = s.freeze(leaf); leaf.cold == nil {
				break
			}
			var walked, found, neighbors, ranked []cell
			leaf.walk(func(it *cell) bool {
				walked = append(walked, *it)
				return true
			})
			for n, i := leaf.neighbor(lastKey, true); n != nil; n, i = leaf.neighbor(n.items[i].key(), true) {
				neighbors = slices.Insert(neighbors, 0, n.items[i])
			}
			for _, it := range want {
				found = append(found, cellOf(it.key(), wordOf(leaf.get(it.key()))))
				ranked = append(ranked, cellOf(leaf.nth(leaf.countBefore(it.key(), false)), it.val))
			}
			thawed := s.thawCells(leaf.cold, leaf.items, leaf.width())
			for how, got := range map[string][]cell{"walk": walked, "get": found, "neighbor": neighbors, "rank": ranked, "thaw": thawed} {
				if got, want := firstDifference(describeCells(got), describeCells(want)); got != want {
					t.Fatalf("seed %d, round %d, %s:\n%.600s\nwant\n%.600s", seed, round, how, got, want)
				}
			}
			split += min(leaf.cold.partCount()-1, 1)
			for range 1 + c.IntN(2)*c.IntN(2*len(want)) {
				it := &want[c.IntN(len(want))]
				it.val = wordOf(randomStoredValue(c, it.key(), c.IntN(2)*c.IntN(coldEntryMax)))
				s.overwriteCold(leaf, it.key(), it.val.value())
			}
		}
		if scratch.longest > pageBytesMax {
			t.Fatalf("seed %d: a page has %d bytes", seed, scratch.longest)
		}
	}
	if effort.SeedsChosen() {
		return
	}
	if split < 30 {
		t.Errorf("only %d leaves had several parts", split)
	}
}

// A leaf of long strings has many pages. A read needs one, and an update rewrites one.
func TestLongStringsCostOnePage(t *testing.T) {
	s, list, scratch := newSpillingStore(1)
	fill := func(length int) {
		commitAndSpill(s, func() {
			for i := 1; i <= intsMax; i++ {
				must(list.SetIndex(i, textOf(i, length)))
			}
		})
		finishRound(s)
	}
	fill(2000)
	scratch.read, scratch.written = 0, 0
	list.GetIndex(nil, 50)
	r := list.Range(nil, lua.LNumber(90), false)
	r.Next()
	r.Next()
	commitAndSpill(s, func() { must(list.SetIndex(10, textOf(0, 2000))) })
	finishRound(s)
	if scratch.read > 3*pageBytesMax || scratch.written == 0 || scratch.written > pageBytesMax {
		t.Errorf("read %d bytes and wrote %d, want three pages and one", scratch.read, scratch.written)
	}
	fill(1)
	if parts := list.at(nil).ints.cold.partCount(); parts != 1 {
		t.Errorf("once the strings are short, the leaf has %d parts, want 1", parts)
	}
}

// newMixedStore returns a store with n records in a list, n strings in a map, and n members in a set.
func newMixedStore(n int, room int64) (*Store, *watchedScratch) {
	s, object, scratch := newSpillingStore(room)
	list, texts, set := s.NewTable(0, 0), s.NewTable(0, 0), s.Section(IndexesSection).NewTableFor("o i")
	commitAndSpill(s, func() {
		must(object.SetString("list", list))
		must(object.SetString("texts", texts))
		must(s.Section(IndexesSection).SetString("o i", set))
		for i := range n {
			must(texts.Set(textOf(i, 10), textOf(i, 200)))
			must(set.Set(textOf(i*7919, 20), lua.LTrue))
		}
	})
	addRecords(s, list, n, room)
	s.Spill()
	finishRound(s)
	return s, scratch
}

// A dump allocates its buffers and nothing for a page. It announces the pages, and doesn't cache them.
func TestDumpTranscodesPages(t *testing.T) {
	s, scratch := newMixedStore(10_000, 1)
	v := s.Publish()
	defer v.Release()
	cached := s.spiller.cache.slots[0].Load()
	allocations := testing.AllocsPerRun(1, func() { must(v.Dump(io.Discard)) })
	if pages := scratch.pageCount(); allocations > 60 || pages < 500 {
		t.Errorf("%v allocations for %d pages", allocations, pages)
	}
	if s.spiller.cache.slots[0].Load() != cached || scratch.announced == 0 {
		t.Errorf("the dump has changed the cache, or has announced no page (%d)", scratch.announced)
	}
}

// A restore that nobody tells to spill does so once the data exceeds its room, and only then.
func TestRestoreSpillsBeyondItsRoom(t *testing.T) {
	from, _ := newMixedStore(10_000, 1<<30)
	from.CountRebates(true)
	from.Begin()
	must(from.Section("before the objects").SetString("x", lua.LTrue))
	must(from.Commit())
	v := from.Publish()
	defer v.Release()
	dump := snapshotOf(t, v)
	for _, room := range []int64{from.Size(), from.Size() / 3, 50 << 10} {
		s, scratch := NewStore(), new(watchedScratch)
		s.SetSpill(NewSpill(scratch, 0), room)
		var writtenEarly int
		reader := io.MultiReader(bytes.NewReader(dump[:len(dump)*3/4]), readerFunc(func() { writtenEarly = scratch.written }), bytes.NewReader(dump[len(dump)*3/4:]))
		if _, err := RestoreInto(s, reader, func(string, *Table) bool { return true }); err != nil {
			t.Fatal(err)
		}
		switch fits := room == from.Size(); {
		case fits && scratch.written > 0:
			t.Errorf("%d bytes have spilled of a state that fits", scratch.written)
		case !fits && (writtenEarly < len(dump)/2 || warmBytes(s.Root()) > int(from.Size()/50)):
			t.Errorf("room %d: %d of %d bytes had spilled after three quarters, and %d are warm in the end", room, writtenEarly, len(dump), warmBytes(s.Root()))
		}
	}
}

// A readerFunc is an empty reader that calls a function.
type readerFunc func()

func (f readerFunc) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// Records that are too large to be packed must spill too, and stay cold when a call updates them all.
func TestLargeRecordsStayCold(t *testing.T) {
	const records, room = 400, 256 << 10
	s, object, _ := newSpillingStore(room)
	check := func(when string) {
		t.Helper()
		if warm := warmBytes(object); s.Spills() && warm > room/4 {
			t.Fatalf("%s, %d bytes are warm, with room for %d", when, warm, room)
		}
	}
	for i := 1; i <= records; i++ {
		commitAndSpill(s, func() {
			record := s.NewTable(0, 0)
			for _, field := range []string{"title", "body"} {
				must(record.SetString(field, textOf(i, 1500)))
			}
			must(record.SetString("read", lua.LFalse))
			must(object.SetIndex(i, record))
			for j := range 20 { // a round may begin and end within this transaction
				must(object.Set(textOf(i*100+j, 10), textOf(j, 100)))
			}
		})
		if i > records/2 {
			check("while adding")
		}
	}
	commitAndSpill(s, func() {
		for i := 1; i <= records; i++ {
			record, _ := TableOf(object.GetIndex(nil, i))
			must(record.SetString("read", lua.LTrue))
		}
		check("within an update")
	})
}

// A script may keep an iterator on each leaf that it has thawed. Those must not keep the leaves from leaving the memory.
func TestIteratorsKeepNoLeaves(t *testing.T) {
	s, texts, _ := newSpillingStore(1)
	commitAndSpill(s, func() {
		for i := range 3000 {
			must(texts.Set(textOf(2*i, 5), textOf(i, 1000)))
		}
	})
	finishRound(s)
	var ranges []*Range
	s.Begin()
	for i := 0; i < 3000; i += 30 {
		must(texts.Set(textOf(2*i+1, 5), lua.LTrue))
		r := texts.Range(nil, textOf(2*i+1, 5), false)
		r.Next()
		r.Next()
		ranges = append(ranges, &r)
	}
	must(s.Commit())
	runtime.GC()
	for _, r := range ranges {
		if r.cursor.node != nil || (r.cursor.weakNode.Value() != nil && r != ranges[len(ranges)-1]) {
			t.Fatalf("the iterator at %v keeps its leaf", r.cursor.at.s)
		}
	}
	if k, _, _ := ranges[0].Next(); k != textOf(4, 5) {
		t.Errorf("an iterator that has lost its leaf continues at %v, want %v", k, textOf(4, 5))
	}
}

// A write to another table may spill the one that is being walked. The walk must still see each entry once.
func TestSpillingDuringAWalk(t *testing.T) {
	s, object, _ := newSpillingStore(1)
	from, to := s.NewTable(0, 0), s.NewTable(0, 0)
	commitAndSpill(s, func() {
		must(object.SetString("from", from))
		must(object.SetString("to", to))
		for i := range 1000 {
			must(from.SetIndex(2*i+2, textOf(i, 50)))
			must(from.Set(textOf(i, 5), lua.LTrue))
			must(to.Set(textOf(i, 5), lua.LTrue))
		}
	})
	finishRound(s)
	s.Begin()
	must(from.SetIndex(3, lua.LTrue))
	visits := 0
	from.Each(nil, func(k, v lua.LValue) bool {
		visits++
		must(to.Set(k, v))
		return true
	})
	if visits != from.Count(nil) || warmBytes(from) > 2000 {
		t.Errorf("%d visits to %d entries, of which %d bytes are warm", visits, from.Count(nil), warmBytes(from))
	}
}

// A doomed reader gets empty strings. Its rollback must restore the real ones.
func TestRollbackOfADoomedRemove(t *testing.T) {
	s, list, _ := newSpillingStore(1)
	commitAndSpill(s, func() {
		for i := 1; i <= 3; i++ {
			must(list.SetIndex(i, textOf(i, 100)))
		}
	})
	s.Begin()
	s.Reach = func(int) {}
	s.Copied = func(int) bool { return false }
	removed, _ := list.Remove(1)
	s.Rollback()
	if got := list.GetIndex(nil, 1); removed != lua.LString("") || got != textOf(1, 100) {
		t.Errorf("Remove returned %q, and the rollback restored %q", removed, got)
	}
}

// Deleting a table frees its pages even if no round follows, as when the scratch space is full. Meanwhile an idle
// writer must not keep retrying.
func TestDeletionFreesPages(t *testing.T) {
	s, scratch := newMixedStore(3000, 256<<10)
	object, _ := TableOf(s.Root().GetString(nil, "o"))
	texts, _ := TableOf(object.GetString(nil, "texts"))
	scratch.Refuse = func() bool { return true }
	commitAndSpill(s, func() {
		for i := range 200 {
			must(texts.Set(textOf(i, 10), textOf(0, 200)))
		}
	})
	if s.SpillAhead() {
		t.Error("SpillAhead asks to be called again while the scratch space is full")
	}
	before := scratch.pageCount()
	commitAndSpill(s, func() { must(object.SetString("texts", lua.LNil)) })
	for tries := 0; scratch.pageCount() > before/2; tries++ {
		if tries == 1000 {
			t.Fatalf("%d of %d pages remain", scratch.pageCount(), before)
		}
		runtime.GC()
		time.Sleep(time.Millisecond) // finalizers run in the background
	}
	runtime.KeepAlive(s)
}

// ReadAhead announces the page of a string key or an index without reading it, unless the page is cached.
func TestReadAheadAnnouncesPages(t *testing.T) {
	s, object, scratch := newSpillingStore(1)
	commitAndSpill(s, func() {
		for i := 1; i <= 300; i++ {
			must(object.Set(textOf(i, 6), textOf(i, 500)))
			must(object.SetIndex(i, textOf(i, 500)))
		}
	})
	finishRound(s)
	for i := 1; i <= 300; i++ {
		for _, k := range []lua.LValue{lua.LNumber(i), textOf(i, 6)} {
			scratch.read, scratch.announced = 0, 0
			object.ReadAhead(nil, k)
			read := scratch.read
			object.Get(nil, k)
			object.ReadAhead(nil, k)
			if scratch.announced != 1 || read > 0 {
				t.Fatalf("%v: %d pages were announced and %d bytes read, want 1 and 0", k, scratch.announced, read)
			}
		}
	}
}

// Small maps with keys of their own look like records, but their keys take most of their memory.
func TestKeysOfSmallMapsSpill(t *testing.T) {
	const maps, room = 200, 64 << 10
	s, object, _ := newSpillingStore(room)
	for i := 1; i <= maps; i++ {
		commitAndSpill(s, func() {
			members := s.NewTable(0, 0)
			for j := range shapeKeysMax {
				must(members.Set(textOf(i*100+j, 36), lua.LTrue))
			}
			must(object.SetIndex(i, members))
		})
	}
	if warm := warmBytes(object); warm > room/4 {
		t.Errorf("%d bytes are warm, with room for %d", warm, room)
	}
}

// newColdList returns a store whose object has texts of 1 KB at the multiples of step, all cold.
func newColdList(texts, step int) (*Store, *Table, *watchedScratch) {
	s, object, scratch := newSpillingStore(1)
	commitAndSpill(s, func() {
		for i := 1; i <= texts; i++ {
			must(object.SetIndex(i*step, textOf(i, 1000)))
		}
	})
	finishRound(s)
	scratch.read, scratch.written = 0, 0
	return s, object, scratch
}

func TestScatteredIndexesCostFewPages(t *testing.T) {
	const texts, edits = 1000, 50
	s, object, scratch := newColdList(texts, 2)
	for _, edit := range []struct {
		offset int
		value  lua.LValue
	}{{0, lua.LNil}, {1, textOf(0, 1000)}} {
		scratch.written = 0
		for i := 1; i <= edits; i++ {
			commitAndSpill(s, func() { must(object.SetIndex(2*(i*37%texts)+edit.offset, edit.value)) })
			finishRound(s)
		}
		if each := scratch.written / edits; each > 2*pageBytesMax {
			t.Errorf("an edit at offset %d writes %d bytes", edit.offset, each)
		}
	}
}

// A leaf whose pages are edited reads like one that was never cold, also through an older version.
func TestEditedPagesMatchAWarmTable(t *testing.T) {
	const indexes = 300
	describe := func(view *Version, in *Table) string {
		text := fmt.Sprintln(in.Len(view), in.Count(view))
		c := in.at(view)
		for i := 1; i <= indexes; i++ {
			value, _ := in.GetIndex(view, i).(lua.LString)
			text += fmt.Sprintln(len(value), c.countBefore(indexKey(i), true), c.nth(i%c.count()), c.floor(i), c.ceiling(c.len()+i))
		}
		return text
	}
	warm, warmObject := newObjectStore()
	warm.Begin()
	for i := 1; i <= indexes; i++ {
		must(warmObject.SetIndex(i, textOf(i, 1000)))
	}
	must(warm.Commit())
	cold, coldObject, _ := newColdList(indexes, 1)
	random := rand.New(rand.NewPCG(1, 1))
	for round := range 60 {
		version, before := cold.Publish(), describe(nil, warmObject)
		warm.Begin()
		cold.Begin()
		for range 10 {
			i, value := 1+random.IntN(indexes), lua.LValue(lua.LNil)
			if random.IntN(2) == 0 {
				value = textOf(i, random.IntN(coldEntryMax*5/4))
			}
			must(warmObject.SetIndex(i, value))
			must(coldObject.SetIndex(i, value))
		}
		for _, s := range []*Store{warm, cold} {
			if round%3 == 0 {
				s.Rollback()
			} else {
				must(s.Commit())
			}
		}
		if describe(nil, coldObject) != describe(nil, warmObject) || cold.Digest() != warm.Digest() || describe(version, coldObject) != before {
			t.Fatalf("the tables differ in round %d", round)
		}
		version.Release()
	}
}

// The error for a table in two places names both, without searching the pages of a large table.
func TestPathOfAnErrorReadsNoPages(t *testing.T) {
	const texts = 1000
	s, object, scratch := newColdList(texts, 1)
	s.Begin()
	twice := s.NewTable(0, 0)
	for _, k := range []lua.LValue{lua.LNumber(texts + 5), lua.LNumber(-1), lua.LNumber(texts + 1)} {
		must(object.Set(k, twice))
	}
	scratch.read = 0
	err := s.Commit()
	if err == nil || !strings.Contains(err.Error(), "[1001] and ") || !strings.Contains(err.Error(), "[-1];") || scratch.read > 0 {
		t.Errorf("after reading %d bytes: %v", scratch.read, err)
	}
}

// A shift that its caller can't afford is refused before the whole list has been read.
func TestCostOfAColdShift(t *testing.T) {
	const texts = 1000
	s, object, scratch := newColdList(texts, 1)
	s.Begin()
	s.Reach, s.Copied = func(int) {}, func(int) bool { return true }
	if cost := object.Rehash(1, 10_000); cost <= 10_000 || scratch.read > pageBytesMax {
		t.Errorf("the cost is %d, after reading %d bytes", cost, scratch.read)
	}
	cycle := s.NewTable(0, 0)
	must(cycle.SetString("self", cycle))
	must(object.SetIndex(texts+1, cycle))
	want := uint64(coldShiftFactor * (2*rehashBytes + 1000 + coldEntryMax))
	if cost := object.Rehash(texts, 1<<20); cost != want {
		t.Errorf("a text and a cycle cost %d, want %d", cost, want)
	}
}

// Once the data fits its room again, its calls pay nothing for cold pages. So what they thaw must stay warm, until the
// data outgrows the room once more.
func TestShrunkenStateSpillsNoMore(t *testing.T) {
	const room, texts = 512 << 10, 1000
	s, list, scratch := newSpillingStore(room)
	resize := func(length int) {
		for list.Len(nil) < length {
			commitAndSpill(s, func() { must(list.SetIndex(list.Len(nil)+1, textOf(0, 1000))) })
		}
		for list.Len(nil) > length {
			commitAndSpill(s, func() { must(list.SetIndex(list.Len(nil), lua.LNil)) })
		}
	}
	resize(texts)
	resize(texts / 3)
	finishRound(s)
	scratch.written = 0
	for range 3 {
		commitAndSpill(s, func() { must(list.Insert(1, lua.LTrue)) })
	}
	if scratch.written > 0 {
		t.Errorf("shifting a list that fits writes %d bytes", scratch.written)
	}
	resize(texts)
	if warm := warmBytes(list); warm > room/4 {
		t.Errorf("after growing again, %d bytes are warm, with room for %d", warm, room)
	}
}

// Few writes can thaw many leaves. The collector must get the time to free them.
func TestThawingIsPaced(t *testing.T) {
	const entries, textBytes = 3000, 1000
	s, texts, _ := newSpillingStore(1)
	commitAndSpill(s, func() {
		for i := range entries {
			must(texts.Set(textOf(2*i, 5), textOf(i, textBytes)))
		}
	})
	finishRound(s)
	paced := 0
	s.Pace = func() { paced++ }
	commitAndSpill(s, func() {
		for i := 0; i < entries; i += 10 {
			must(texts.Set(textOf(2*i+1, 5), lua.LTrue))
		}
	})
	if want := entries * textBytes / pacedCopyBytes / 2; paced < want {
		t.Errorf("Pace was called %d times, want at least %d", paced, want)
	}
}
