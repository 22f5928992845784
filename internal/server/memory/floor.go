package memory

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

const (
	// heapFloor is the heap size below which no collection starts. Without it, a node with
	// a small state would collect every few megabytes, which one method call can allocate.
	heapFloor = 64 << 20
	// floorShare caps the floor at 1/floorShare of the available memory.
	floorShare = 8
	// runtimeFloor is the Go runtime's minimum heap size at GOGC=100. It scales with GOGC.
	runtimeFloor = 4 << 20
)

// A Floor keeps collections from starting while the heap is small. A nil Floor does nothing.
type Floor struct {
	bytes int64

	mu      sync.Mutex
	percent int // the GOGC value in effect; -1 during a pause
}

// KeepHeapFloor adjusts GOGC after each collection, so that no collection starts while the
// heap is below the floor. It returns nil if the GOGC environment variable is set, which
// takes precedence. It should be called only once, from package main.
func KeepHeapFloor() *Floor {
	if os.Getenv("GOGC") != "" {
		return nil
	}
	f := &Floor{bytes: heapFloor}
	if n := Available(); n > 0 {
		f.bytes = min(f.bytes, n/floorShare)
	}
	f.adjust()
	return f
}

func (f *Floor) adjust() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.percent >= 0 {
		f.set(gcPercent(metric(liveBytes), f.bytes))
	}
	runtime.AddCleanup(new(*byte), (*Floor).adjust, f) // the object is already garbage, so adjust runs after the next collection
}

func (f *Floor) set(percent int) {
	if percent != f.percent { // SetGCPercent stops the world, so avoid needless calls
		debug.SetGCPercent(percent)
		f.percent = percent
	}
}

// Pause is for work whose allocations nearly all stay live, so that a collection would free
// nothing. Until resume is called, only the memory limit starts a collection. The next one
// is then due when the heap has doubled, as if one had just found it all live.
func (f *Floor) Pause() (resume func()) {
	if f == nil {
		return func() {}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.set(-1)
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.set(gcPercent(metric(liveBytes), max(f.bytes, 2*metric(heapBytes))))
	}
}

// gcPercent returns the GOGC value that lets the heap grow from its live size to floor.
func gcPercent(live, floor int64) int {
	const step = 50 // round, so that the value seldom changes
	percent := min(100*floor/max(live, 1)-100, 100*floor/runtimeFloor)
	return int(max(percent/step*step, 100))
}

// Names of runtime metrics.
const (
	liveBytes = "/gc/heap/live:bytes"                // as of the last collection
	heapBytes = "/memory/classes/heap/objects:bytes" // including garbage
)

func metric(name string) int64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
