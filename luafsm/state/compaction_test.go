package state

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// runCompaction takes steps of the given size until c ends or has to wait.
func runCompaction(c *Compaction, work int) Progress {
	for {
		if progress := c.Step(work); progress != Compacting {
			return progress
		}
	}
}

// A census must find the span of an object of any size. If a new release of Go lays its spans out
// differently, an object will not fit the span that the census has found.
func TestObjectsLieWithinTheirSpans(t *testing.T) {
	c := newCensus()
	for size := 16; size < smallBytesMax; size += size/8 + 1 {
		for range 30 {
			object := make([]byte, size)
			lastObject = object
			p, n := arrayOf(object)
			first, class := c.span(p, n)
			start, end := first*pageBytes, (first+uintptr(class.pages))*pageBytes
			if (uintptr(p)-start)%uintptr(class.bytes) != 0 || uintptr(p)+uintptr(n) > end {
				t.Fatalf("%d bytes at %p are not one of the objects of %d bytes from %#x to %#x", n, p, class.bytes, start, end)
			}
		}
	}
}

// lastObject makes an object escape to the heap.
var lastObject []byte

// Calls alternate with steps of compactions that move everything, while other goroutines read old
// versions. The state and the versions must match the model, and no counter may change.
func TestCompactionChangesNothing(t *testing.T) {
	effort.Long(t)
	for seed := range uint64(8) {
		w := newModeledStore(seed)
		counters := func() [5]uint64 { return [...]uint64{w.s.Bytes, w.s.Overwritten, w.s.Slots, w.s.Work, w.s.Moves} }
		c := w.s.Compact(0)
		var readers sync.WaitGroup
		for step := range 150 {
			w.randomCall()
			if w.r.IntN(3) == 0 {
				v, m := w.s.Publish(), w.m.clone()
				readers.Go(func() {
					defer v.Release()
					for range 3 {
						if err := checkMatchesModel(v, v.Root(), m); err != nil {
							t.Errorf("seed %d step %d: %v", seed, step, err)
						}
					}
				})
			}
			before := counters()
			if c.Step(1+w.r.IntN(300)) != Compacting {
				c = w.s.Compact(0)
			}
			if after := counters(); after != before {
				t.Fatalf("seed %d step %d: the counters went from %v to %v", seed, step, before, after)
			}
			if step%10 == 9 {
				w.checkContent(t, fmt.Sprintf("seed %d step %d", seed, step))
			}
		}
		readers.Wait()
		w.checkNoOldContents(t)
	}
}

// A compaction resumes in a large table, whose trees change between its steps. It must move nearly all
// entries that were there throughout, and leave the versions alone.
func TestCompactionResumesInLargeTables(t *testing.T) {
	l := newLargeTableFixture(1)
	var keys []any
	for i := range 20_000 { // enough for three levels
		keys = append(keys, float64(2000+i))
	}
	for i := range 3000 {
		keys = append(keys, fmt.Sprint("k", i, " stays"))
	}
	l.s.Begin()
	for _, k := range keys {
		l.set(k, fmt.Sprint(k))
	}
	must(l.s.Commit())
	first, model := l.s.Publish(), l.m.clone()
	for c := l.s.Compact(0); c.Step(100) == Compacting; {
		l.t = l.s.Root().GetString(nil, "x").(*Table)
		l.s.Begin()
		l.writeRandomly(5, l.r.IntN(3) > 0)
		must(l.s.Commit())
	}
	must(checkMatchesModel(nil, l.t, l.m))
	old := first.Root().GetString(first, "x").(*Table)
	must(checkMatchesModel(first, old, model))
	missed := 0
	for _, k := range keys {
		if sameValue(l.t.Get(nil, toLua(k)), old.Get(first, toLua(k))) {
			missed++
		}
	}
	if missed > 20 { // rebalancing can pass an entry to a node that has been visited
		t.Errorf("%d of %d values have not moved", missed, len(keys))
	}
}

// A call can move a table that a compaction has yet to enter to a place where the compaction finds it
// again. It must not then write through the table's first address.
func TestTableThatIsFoundTwice(t *testing.T) {
	for steps := range 12 {
		g := newTreeFixture()
		g.Begin()
		set(g.Root(), "z", g.newTable("early", g.newTable("text", lua.LString("first")), "late", g.newTable()))
		must(g.Commit())
		c := g.Compact(0)
		for range steps {
			c.Step(1)
		}
		g.Begin()
		z := tableAt(g.Root(), "z")
		set(tableAt(z, "late"), "early", z.GetString(nil, "early"))
		set(z, "early", lua.LNil)
		must(g.Commit())
		for c.Step(1) == Compacting {
			current := collectTables(g.Root())
			for _, u := range c.todo {
				if u.t.isAttached() && u.t != g.Root() && !current[u.t] {
					t.Fatalf("after %d steps: the old address of a table still counts as part of the state", steps)
				}
			}
		}
	}
}

// newStoreWithTexts returns a store whose object x has the given number of records of about 1 KB.
func newStoreWithTexts(records int) *Store {
	s := NewStore()
	x := s.NewTable(0, 0)
	for i := range records {
		record := s.NewTable(0, 1)
		must(record.SetString(fmt.Sprintf("%0100d", i), lua.LString(strings.Repeat("x", 1000+i%100))))
		must(x.SetString(fmt.Sprint("row", i), record))
	}
	s.Begin()
	must(s.Root().SetString("x", x))
	must(s.Commit())
	return s
}

// The originals of what a compaction has moved stay in memory while a version sees them. Store.Retained
// must count them, and the compaction must not end before they are garbage.
func TestCompactionUnderAVersion(t *testing.T) {
	s := newStoreWithTexts(2000)
	held := s.Publish()
	c := s.Compact(0)
	if got := runCompaction(c, 1000); got != AwaitingVersions {
		t.Fatalf("got the progress %d while a version is held, want AwaitingVersions", got)
	}
	defer s.Publish().Release() // sees only the copies
	booked, with := s.Retained(), int64(liveHeapBytes())
	held.Release()
	if got := runCompaction(c, 100); got != Compacted {
		t.Fatalf("got the progress %d after the release, want Compacted", got)
	}
	if freed := with - int64(liveHeapBytes()); booked < freed*9/10 || booked > freed*11/10 {
		t.Errorf("the version was booked with %d bytes and freed %d", booked, freed)
	}
	if n := s.Retained(); n != 0 {
		t.Errorf("%d bytes are retained for a version that was published afterwards", n)
	}
}

// A table that has moved is still the one that an older version sees. If a call then deletes it, that
// version retains all of it.
func TestRetainedAfterAMove(t *testing.T) {
	s := newStoreWithTexts(200)
	size := s.Size()
	defer s.Publish().Release()
	for c, old := s.Compact(0), s.Root().GetString(nil, "x"); s.Root().GetString(nil, "x") == old; {
		c.Step(1)
	}
	s.Begin()
	must(s.Root().SetString("x", lua.LNil))
	must(s.Commit())
	if got := s.Retained(); got < size*9/10 {
		t.Errorf("%d bytes are retained, want about %d", got, size)
	}
}

// Deleting every fourth document leaves all spans three quarters full. A compaction must close those gaps.
func TestScatteredQuarterIsFreed(t *testing.T) {
	const documents, documentBytes = 16_000, 1000
	s := NewStore()
	s.Begin()
	for i := 1; i <= documents; i++ {
		must(s.Root().SetIndex(i, lua.LString(strings.Repeat("x", documentBytes))))
	}
	for i := 1; i <= documents; i += 4 {
		must(s.Root().SetIndex(i, lua.LNil))
	}
	must(s.Commit())
	spanBytes := func() int64 {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapInuse)
	}
	before := spanBytes()
	runCompaction(s.Compact(1), 1000)
	const deleted = documents / 4 * documentBytes
	if freed := before - spanBytes(); freed < deleted/2 {
		t.Errorf("the compaction freed %d bytes, want most of the %d that were deleted", freed, deleted)
	}
	runtime.KeepAlive(s)
}

// A state without gaps is left where it is.
func TestDenseStateStays(t *testing.T) {
	runtime.GC() // or the state would fill the gaps between the garbage of earlier tests
	s := newStoreWithTexts(5000)
	if got := runCompaction(s.Compact(s.Size()/2), 1000); got != AlreadyCompact {
		t.Errorf("got the progress %d, want AlreadyCompact", got)
	}
}

// BenchmarkCompaction measures the first walk over a million records, and a second that moves them all.
func BenchmarkCompaction(b *testing.B) {
	s := newStoreWithRows(1_000_000, func(row *Table, i int) { fillKeys(row, 5, "") })
	for name, worthwhile := range map[string]int64{"census": s.Size(), "move": 0} {
		b.Run(name, func(b *testing.B) {
			steps := 0
			for b.Loop() {
				for c := s.Compact(worthwhile); c.Step(1000) == Compacting; {
					steps++
				}
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(steps), "µs/step")
		})
	}
}
