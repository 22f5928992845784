package state

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// An interruptedScratch lets a test write to the store between any two pages that a dump reads.
type interruptedScratch struct {
	MemoryScratch
	afterRead func() // may be nil; its own reads don't call it
}

func (i *interruptedScratch) Read(b []byte, at int64) {
	i.MemoryScratch.Read(b, at)
	if interrupt := i.afterRead; interrupt != nil {
		i.afterRead = nil
		interrupt()
		i.afterRead = interrupt
	}
}

// Random calls, other versions and a compaction interrupt a dump whose version drops what it has written. That dump and
// the other versions equal those of a store that never spills.
func TestFinalDumpIsInvisible(t *testing.T) {
	for seed := range effort.EachSeed[uint64](t, 1, 4, 20) {
		scratch := new(interruptedScratch)
		spilling, _ := newObjectStore()
		spilling.SetSpill(NewSpill(scratch, 0), 1)
		plain, _ := newObjectStore()
		r := rand.New(rand.NewPCG(seed, 4))
		call := func(grows bool) {
			callSeed := r.Uint64()
			runBulkCall(plain, nil, callSeed, grows)
			runBulkCall(spilling, nil, callSeed, grows)
			spilling.Pack(1)
			spilling.Spill()
		}
		var held [][2]*Version
		releaseOldest := func() {
			if got, want := readAndRelease(t, held[0][0]), readAndRelease(t, held[0][1]); got != want {
				t.Fatalf("seed %d: another version has changed", seed)
			}
			held = held[1:]
		}
		interrupt := func() {
			switch step := r.IntN(20); {
			case step < 10:
				call(seed%2 == 0)
			case step < 11:
				held = append(held, [2]*Version{spilling.Publish(), plain.Publish()})
			case step < 12:
				for c := spilling.Compact(0); c.Step(100) == Compacting; {
				}
			case step < 16 && len(held) > 0:
				releaseOldest()
			}
			if retained := spilling.Retained(); retained < 0 {
				t.Fatalf("seed %d: %d bytes are retained", seed, retained)
			}
		}
		for range 60 {
			call(true)
		}
		held = append(held, [2]*Version{spilling.Publish(), plain.Publish()})
		v, want := spilling.PublishForDump(), plain.Publish()
		held = append(held, [2]*Version{spilling.Publish(), plain.Publish()})
		scratch.afterRead = interrupt
		got := snapshotOf(t, v)
		scratch.afterRead = nil
		if !bytes.Equal(got, snapshotOf(t, want)) {
			t.Fatalf("seed %d: the dump differs", seed)
		}
		dropped := 0
		for _, p := range spilling.final.tables {
			if p != nil {
				dropped += p.dropped
			}
		}
		v.Release()
		for len(held) > 0 {
			releaseOldest()
		}
		if retained := spilling.Retained(); retained != 0 || dropped == 0 {
			t.Errorf("seed %d: %d pieces were dropped, and %d bytes are retained without a version", seed, dropped, retained)
		}
	}
}

// The writer drops pieces while another goroutine dumps the rest.
func TestFinalDumpConcurrent(t *testing.T) {
	s, _ := newObjectStore()
	s.SetSpill(NewMemorySpill(new(MemoryScratch)), 1)
	step := uint64(0)
	call := func() {
		step++
		runBulkCall(s, nil, step, true)
		s.Pack(1)
		s.Spill()
		s.Retained()
	}
	for range effort.Pick(5, 10, 50) {
		call()
		ordinary := s.Publish()
		want := snapshotOf(t, ordinary)
		ordinary.Release()
		v := s.PublishForDump()
		var dumper sync.WaitGroup
		dumper.Go(func() {
			defer v.Release()
			var got bytes.Buffer
			if err := v.Dump(&got); err != nil || !bytes.Equal(got.Bytes(), want) {
				t.Errorf("the dump differs; %v", err)
			}
		})
		for range 5 {
			call()
		}
		dumper.Wait()
	}
}

type writerFunc func(p []byte)

func (f writerFunc) Write(p []byte) (int, error) {
	f(p)
	return len(p), nil
}

// scatteredRows is the size of the table in newScatteredStore.
const scatteredRows = 150_000

// newScatteredStore returns a spilled store with one large table of the given kind. update changes a random row,
// beside a short-lived version, as on a node that serves reads.
func newScatteredStore(kind string) (s *Store, update func()) {
	const room = 256 << 10
	s, parent := newObjectStore()
	s.SetSpill(NewMemorySpill(new(MemoryScratch)), room)
	keyOf := func(row int) lua.LValue { return textOf(row, 12) }
	valueOf := func(n int) lua.LValue { return textOf(n, 20) }
	switch kind {
	case "list":
		keyOf = func(row int) lua.LValue { return lua.LNumber(row + 1) }
	case "set":
		parent = s.Section(IndexesSection)
		valueOf = func(int) lua.LValue { return lua.LTrue }
	}
	table := parent.NewTableFor("o i")
	commitAndSpill(s, func() { must(parent.SetString("o i", table)) })
	for from := 0; from < scatteredRows; from += 1000 {
		commitAndSpill(s, func() {
			for row := from; row < from+1000; row++ {
				must(table.Set(keyOf(row), valueOf(row)))
			}
		})
	}
	finishRound(s)
	r := rand.New(rand.NewPCG(1, 2))
	return s, func() {
		reader := s.Publish()
		defer reader.Release()
		k := keyOf(r.IntN(scatteredRows))
		commitAndSpill(s, func() {
			if kind == "set" {
				must(table.Set(k, lua.LNil))
			}
			must(table.Set(k, valueOf(r.IntN(1000))))
		})
	}
}

// Random updates accompany a dump. An ordinary version ends up with a copy of most nodes. One from
// PublishForDump retains much less at its peak, and next to nothing at the end.
func TestFinalDumpRetainsLittle(t *testing.T) {
	effort.Long(t)
	for kind, c := range map[string]struct{ updatesPerChunk, peakPercent int64 }{
		"map":  {60, 50},
		"list": {10, 60},
		"set":  {8, 90}, // a set has few nodes, so the first updates copy most of them
	} {
		s, update := newScatteredStore(kind)
		retainedBy := func(v *Version) (peak, end int64) {
			defer v.Release()
			must(v.Dump(writerFunc(func([]byte) {
				end = s.Retained()
				for range c.updatesPerChunk {
					update()
					peak = max(peak, s.Retained())
				}
			})))
			return peak, end
		}
		whole, _ := retainedBy(s.Publish())
		peak, end := retainedBy(s.PublishForDump())
		t.Logf("%s: %d bytes at the peak and %d at the end, instead of %d", kind, peak, end, whole)
		if peak > whole*c.peakPercent/100 || end > whole/5 {
			t.Errorf("%s: want at most %d%% of %d bytes at the peak, and a fifth at the end", kind, c.peakPercent, whole)
		}
	}
}

// The memory that Retained stops counting is free indeed.
func TestFinalDumpFreesWhatItDrops(t *testing.T) {
	effort.Long(t)
	for _, kind := range []string{"map", "list", "set"} {
		s, update := newScatteredStore(kind)
		var length int
		ordinary := s.Publish()
		must(ordinary.Dump(writerFunc(func(p []byte) { length += len(p) })))
		ordinary.Release()

		v := s.PublishForDump()
		for range 8000 {
			update()
		}
		measure := func() (booked, heap int64) {
			s.Sweep(math.MaxInt)
			booked = s.Retained()
			for range 3 { // the pages of a MemoryScratch are on the heap, until finalizers have freed them
				runtime.GC()
			}
			return booked, int64(liveHeapBytes()) - s.spiller.scratch.(*MemoryScratch).bytes()
		}
		bookedBefore, heapBefore := measure()
		var booked, heap int64
		written := 0
		must(v.Dump(writerFunc(func(p []byte) {
			if written += len(p); written > length*3/4 && heap == 0 {
				booked, heap = measure()
			}
		})))
		v.Release()
		const buffers = 2 * dumpChunk
		released, freed := bookedBefore-booked, heapBefore-heap+buffers
		if released < bookedBefore/2 || freed < released*3/4 {
			t.Errorf("%s: %d of %d bytes no longer count, and %d are free", kind, released, bookedBefore, freed)
		}
		runtime.KeepAlive(update)
	}
}

// BenchmarkRetainedByDump reports the most that a dump's version retains beside random updates. Its state and load are
// those of TestLargeSpilled, with a dump of 19 s. The result depends on no clock.
func BenchmarkRetainedByDump(b *testing.B) {
	const rows, updates, room = 3_720_000, 38_000, 64 << 20
	s, table := newObjectStore()
	s.SetSpill(NewSpill(new(MemoryScratch), room/16), room)
	for from := 0; from < rows; from += 2000 {
		commitAndSpill(s, func() {
			for i := from; i < from+2000; i++ {
				record := s.NewTable(0, 5)
				must(record.SetString("id", lua.LNumber(i)))
				must(record.SetString("owner", lua.LString(fmt.Sprint("user", i))))
				must(record.SetString("cents", lua.LNumber(5000)))
				must(record.SetString("opened", lua.LNumber(1_700_000_000.123)))
				must(record.SetString("currency", lua.LString("EUR")))
				must(table.SetString(fmt.Sprint("acct", i), record))
			}
		})
	}
	finishRound(s)
	r := rand.New(rand.NewPCG(1, 2))
	update := func() {
		commitAndSpill(s, func() {
			record, _ := TableOf(table.GetString(nil, fmt.Sprint("acct", r.IntN(rows))))
			must(record.SetString("cents", lua.LNumber(r.IntN(9000))))
		})
	}
	for range 30_000 { // a running node has warm leaves
		update()
	}
	chunks := 0
	v := s.Publish()
	must(v.Dump(writerFunc(func([]byte) { chunks++ })))
	v.Release()
	peakOf := func(v *Version) (peak int64) {
		defer v.Release()
		written, done := 0, 0
		must(v.Dump(writerFunc(func([]byte) {
			for written++; done < updates*written/chunks; done++ {
				update()
				peak = max(peak, s.Retained())
			}
		})))
		return peak
	}
	var copied, final int64
	for b.Loop() {
		for range 2 { // the peak depends on when the spiller's rounds begin
			copied = max(copied, peakOf(s.Publish()))
			final = max(final, peakOf(s.PublishForDump()))
		}
	}
	b.ReportMetric(float64(copied)/(1<<20), "MiB/copy")
	b.ReportMetric(float64(final)/(1<<20), "MiB/snapshot")
}

// bytes returns the length of all pages.
func (m *MemoryScratch) bytes() (sum int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, page := range m.pages {
		sum += int64(cap(page))
	}
	return sum
}

// Another version keeps the nodes that the dump has passed, so they count until that version is released.
func TestFinalDumpWaitsForOtherVersions(t *testing.T) {
	effort.Long(t)
	s, update := newScatteredStore("map")
	for _, other := range []string{"older", "equal", "newer"} {
		var held *Version
		if other == "older" {
			held = s.Publish()
			update()
		}
		v := s.PublishForDump()
		if other == "newer" {
			update()
		}
		if held == nil {
			held = s.Publish()
		}
		for range 2000 {
			update()
		}
		before := s.Retained()
		must(v.Dump(io.Discard))
		with := s.Retained()
		held.Release()
		if with < before || s.Retained() > before/10 {
			t.Errorf("%d bytes are retained before the dump, %d after it, and %d without the %s version", before, with, s.Retained(), other)
		}
		v.Release()
	}
}
