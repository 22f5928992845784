package memory

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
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

// KeepHeapFloor adjusts GOGC after each collection, so that no collection starts while the
// heap is below the floor. The GOGC environment variable takes precedence. It should be
// called only once, from package main.
func KeepHeapFloor() {
	if os.Getenv("GOGC") != "" {
		return
	}
	floor := int64(heapFloor)
	if n := Available(); n > 0 {
		floor = min(floor, n/floorShare)
	}
	var adjust func(was int)
	adjust = func(was int) {
		percent := gcPercent(liveBytes(), floor)
		if percent != was { // SetGCPercent stops the world, so avoid needless calls
			debug.SetGCPercent(percent)
		}
		runtime.AddCleanup(new(*byte), adjust, percent) // the object is already garbage, so adjust runs after the next collection
	}
	adjust(0)
}

// gcPercent returns the GOGC value that lets the heap grow from its live size to floor.
func gcPercent(live, floor int64) int {
	const step = 50 // round, so that the value seldom changes
	percent := min(100*floor/max(live, 1)-100, 100*floor/runtimeFloor)
	return int(max(percent/step*step, 100))
}

func liveBytes() int64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
