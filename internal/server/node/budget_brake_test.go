package node

import "testing"

// Small pieces of work share a check of the heap, and a large allocation gets its own.
func TestBrakeChecksOncePerSlice(t *testing.T) {
	var b brake
	var memory fakeHeap
	for range 30 {
		b.after(brakeSlice/10, &memory)
	}
	b.forBytes(1<<20, &memory)
	if got := memory.awaited.Load(); got != 4 {
		t.Errorf("three slices and a large allocation caused %d checks, want 4", got)
	}
}

// During an overrun, clients get a quarter of their holders, so small requests such as deletions still pass.
func TestHoldersGiveWayToAnOverrun(t *testing.T) {
	var all holders
	var memory fakeHeap
	all.followHeap(&memory)
	for _, h := range []*Holder{&all.requests, &all.responses, &all.queries, &all.versions} {
		h.limit.Store(1000)
		for _, overrun := range []bool{false, true, false} {
			memory.overrun.Store(overrun)
			h.Store(0)
			if !h.Take(250) {
				t.Errorf("overrun %v: the first quarter was refused", overrun)
			}
			if admitted, taken := h.Admits(750), h.Take(750); admitted == overrun || taken == overrun {
				t.Errorf("overrun %v: the rest was admitted: %v, and taken: %v", overrun, admitted, taken)
			}
		}
	}
}
