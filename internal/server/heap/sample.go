package heap

import (
	"runtime/metrics"
	"sync"
)

// A sample describes the memory of the process at one time, in bytes.
type sample struct {
	live    int64 // objects, as of the last collection
	objects int64 // including garbage
	gaps    int64 // the rest of the spans that hold objects
	free    int64 // empty spans that the operating system has not taken back
	other   int64 // stacks and the runtime's own data
	goal    int64 // the size of the objects at which the next collection ends
	limit   int64 // the runtime's own, which GOMEMLIMIT may have raised

	allocated   int64 // since the start
	collections int64 // their number
}

// spans returns the memory that the objects keep from the operating system.
func (s sample) spans() int64 { return s.objects + s.gaps }

// data returns the memory that neither a collection nor a compaction could free.
func (s sample) data() int64 { return s.live + s.other }

// needed returns the memory that no collection could free.
func (s sample) needed() int64 { return s.data() + s.gaps }

// reading holds the metrics that make up a sample. It is reused, because a process that allocated for
// each sample might never count as quiet.
var reading = struct {
	sync.Mutex
	metrics []metrics.Sample
}{metrics: []metrics.Sample{
	{Name: "/gc/heap/live:bytes"},
	{Name: "/memory/classes/heap/objects:bytes"},
	{Name: "/memory/classes/heap/unused:bytes"},
	{Name: "/memory/classes/heap/free:bytes"},
	{Name: "/memory/classes/heap/released:bytes"},
	{Name: "/memory/classes/total:bytes"},
	{Name: "/gc/heap/goal:bytes"},
	{Name: "/gc/gomemlimit:bytes"},
	{Name: "/gc/heap/allocs:bytes"},
	{Name: "/gc/cycles/total:gc-cycles"},
}}

func read() (s sample) {
	reading.Lock()
	defer reading.Unlock()
	metrics.Read(reading.metrics)
	var released, mapped int64
	fields := [...]*int64{&s.live, &s.objects, &s.gaps, &s.free, &released, &mapped, &s.goal, &s.limit, &s.allocated, &s.collections}
	for i, field := range fields {
		*field = int64(min(reading.metrics[i].Value.Uint64(), 1<<62)) // without a collector, the goal is unbounded
	}
	s.other = mapped - released - s.free - s.spans()
	return s
}

// Wasted returns the bytes of the process's heap that lie unused between objects. New objects of the
// right size can use them, but the operating system can't take them back.
func Wasted() int64 { return read().gaps }

// Held returns the bytes that Go's runtime has taken from the operating system, and not returned.
func Held() int64 {
	s := read()
	return s.spans() + s.free + s.other
}
