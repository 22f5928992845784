package heap

import "runtime/metrics"

// A sample describes the memory of the process at one time, in bytes.
type sample struct {
	live    int64 // objects, as of the last collection
	objects int64 // including garbage
	gaps    int64 // the rest of the spans that hold objects
	free    int64 // empty spans that the operating system has not taken back
	other   int64 // stacks and the runtime's own data
	goal    int64 // the size of the objects at which the next collection ends

	allocated   int64 // since the start
	collections int64 // their number
}

// spans returns the memory that the objects keep from the operating system.
func (s sample) spans() int64 { return s.objects + s.gaps }

// needed returns the memory that no collection could free.
func (s sample) needed() int64 { return s.live + s.gaps + s.other }

func read() (s sample) {
	var mapped, released int64
	fields := [...]struct {
		name  string
		value *int64
	}{
		{"/gc/heap/live:bytes", &s.live},
		{"/memory/classes/heap/objects:bytes", &s.objects},
		{"/memory/classes/heap/unused:bytes", &s.gaps},
		{"/memory/classes/heap/free:bytes", &s.free},
		{"/memory/classes/heap/released:bytes", &released},
		{"/memory/classes/total:bytes", &mapped},
		{"/gc/heap/goal:bytes", &s.goal},
		{"/gc/heap/allocs:bytes", &s.allocated},
		{"/gc/cycles/total:gc-cycles", &s.collections},
	}
	var samples [len(fields)]metrics.Sample
	for i, f := range fields {
		samples[i].Name = f.name
	}
	metrics.Read(samples[:])
	for i, f := range fields {
		*f.value = int64(min(samples[i].Value.Uint64(), 1<<62)) // without a collector, the goal is unbounded
	}
	s.other = mapped - released - s.free - s.spans()
	return s
}

// Wasted returns the bytes of the process's heap that lie unused between objects. New objects of the
// right size can use them, but the operating system can't take them back.
func Wasted() int64 { return read().gaps }
