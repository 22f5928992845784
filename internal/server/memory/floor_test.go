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

// pauseCollector sets Go's memory limit, creates a Floor (which delays garbage collection while the
// heap is small), and pauses collection with Floor.Pause. Unlike a Floor in production, this one
// does not adjust GOGC after each collection. The collector's settings are restored when the test
// ends.
func pauseCollector(t *testing.T, limit int64) (resume func()) {
	percent, oldLimit := debug.SetGCPercent(100), debug.SetMemoryLimit(limit)
	t.Cleanup(func() {
		allocated = nil
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(oldLimit)
	})
	debug.FreeOSMemory()
	f := &Floor{bytes: runtimeFloor, percent: 100}
	return f.Pause()
}

func TestPauseDefersCollectionUntilTheHeapDoubles(t *testing.T) {
	const mib = 64
	resume := pauseCollector(t, math.MaxInt64)
	before := metric(collections)
	for range mib {
		allocated = append(allocated, make([]byte, 1<<20))
	}
	resume()
	if n := metric(collections) - before; n != 0 {
		t.Errorf("%d collections during the pause", n)
	}
	if goal := metric(heapGoal) >> 20; goal < 2*mib-4 || goal > 2*mib+8 {
		t.Errorf("after %d MiB, the next collection is due at %d MiB", mib, goal)
	}
}

func TestMemoryLimitHoldsDuringAPause(t *testing.T) {
	const limit = 64 << 20
	// Use a single thread. With several, the allocation loop below could keep running on a busy
	// host while the garbage collector's thread waits for a CPU, and the heap would overshoot the
	// limit.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	pauseCollector(t, limit)
	for range 4 * limit >> 16 {
		allocated = append(allocated[:0], make([]byte, 1<<16))
		// The memory limit is soft, so give the garbage collector a chance to run.
		runtime.Gosched()
		if n := metric(heapBytes); n > 2*limit {
			t.Fatalf("a heap of %d bytes under a limit of %d", n, limit)
		}
	}
}
