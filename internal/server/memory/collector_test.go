package memory

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"
)

const (
	collections = "/gc/cycles/total:gc-cycles"
	heapGoal    = "/gc/heap/goal:bytes"
)

var allocated [][]byte

// newCollector sets Go's memory limit and returns a Collector. Unlike one in production, it does
// nothing unless the test calls it. The garbage collector's settings are restored when the test ends.
func newCollector(t *testing.T, limit int64) *Collector {
	percent, oldLimit := debug.SetGCPercent(100), debug.SetMemoryLimit(limit)
	t.Cleanup(func() {
		allocated = nil
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(oldLimit)
	})
	debug.FreeOSMemory()
	return &Collector{floor: runtimeFloor, percent: 100}
}

func TestHeadroomShrinksAsTheHeapGrows(t *testing.T) {
	const mib = 1 << 20
	c := &Collector{floor: heapFloor}
	for live, want := range map[int64]int{0: 1600, mib: 1600, 8 * mib: 700, 32 * mib: 100, 64 * mib: 100, 128 * mib: 50, 1024 * mib: headroomPercent} {
		if got := gcPercent(live, c.goal(live)); got != want {
			t.Errorf("%d live bytes: GOGC %d, want %d", live, got, want)
		}
	}
}

func TestRelaxedGrowthIsBounded(t *testing.T) {
	const mib = 1 << 20
	if Available() < relaxedShare*relaxedGrowth {
		t.Skip("skipped: the memory is not plentiful")
	}
	c := &Collector{floor: heapFloor}
	c.Relax()
	for live, want := range map[int64]int{8 * mib: 700, 256 * mib: 100, 512 * mib: 50, 1024 * mib: headroomPercent} {
		if got := gcPercent(live, c.goal(live)); got != want {
			t.Errorf("%d live bytes: GOGC %d, want %d", live, got, want)
		}
	}
}

func TestRaisedFloorLeavesLargeHeapsAlone(t *testing.T) {
	const mib = 1 << 20
	c := &Collector{floor: commandFloor, mayDouble: true}
	for live, want := range map[int64]int{mib: 400, 4 * mib: 300, 8 * mib: 100, 1024 * mib: 100} {
		if got := gcPercent(live, c.goal(live)); got != want {
			t.Errorf("%d live bytes: GOGC %d, want %d", live, got, want)
		}
	}
}

// The garbage from before a pause is collected, so that the paused work can reuse its memory.
func TestPauseBeginsWithACollection(t *testing.T) {
	const garbage = 64 << 20
	c := newCollector(t, math.MaxInt64)
	allocated = [][]byte{make([]byte, garbage)}
	runtime.GC()
	allocated = nil
	c.Pause()
	if n := metric(heapBytes); n > garbage/2 {
		t.Errorf("the heap has %d bytes at the start of the pause", n)
	}
}

func TestPauseDefersCollectionUntilTheHeapGrows(t *testing.T) {
	const mib = 64
	resume := newCollector(t, math.MaxInt64).Pause()
	before := metric(collections)
	for range mib {
		allocated = append(allocated, make([]byte, 1<<20))
	}
	resume()
	if n := metric(collections) - before; n != 0 {
		t.Errorf("%d collections during the pause", n)
	}
	const want = mib * (100 + headroomPercent) / 100
	if goal := metric(heapGoal) >> 20; goal < want-4 || goal > want+8 {
		t.Errorf("after %d MiB, the next collection is due at %d MiB", mib, goal)
	}
}

func TestMemoryLimitHoldsDuringAPause(t *testing.T) {
	const limit = 64 << 20
	// Use a single thread. With several, the allocation loop below could keep running on a busy
	// host while the garbage collector's thread waits for a CPU, and the heap would overshoot the
	// limit.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	newCollector(t, limit).Pause()
	for range 4 * limit >> 16 {
		allocated = append(allocated[:0], make([]byte, 1<<16))
		// The memory limit is soft, so give the garbage collector a chance to run.
		runtime.Gosched()
		if n := metric(heapBytes); n > 2*limit {
			t.Fatalf("a heap of %d bytes under a limit of %d", n, limit)
		}
	}
}
