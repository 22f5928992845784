package state

import (
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// A waitingScratch counts how often a reader would wait for the disk: at the first read after an announcement, and at
// each read that has not been announced.
type waitingScratch struct {
	MemoryScratch
	announced    [][2]int64
	pending      bool
	reads, waits int
}

func (w *waitingScratch) ReadAhead(from, to int64) {
	w.announced = append(w.announced, [2]int64{from, to})
	w.pending = true
}

func (w *waitingScratch) Read(b []byte, at int64) {
	waits := true
	for _, span := range w.announced {
		if span[0] <= at && at < span[1] {
			waits = w.pending
		}
	}
	if waits {
		w.waits++
	}
	w.pending = false
	w.reads++
	w.MemoryScratch.Read(b, at)
}

// After scattered writes, a round waits for the disk once for each step, and not for each parent of a changed leaf.
func TestRoundAnnouncesWholeSteps(t *testing.T) {
	const entries, stride = 60_000, 199
	for name, keyOf := range map[string]func(int) lua.LValue{
		"strings": func(i int) lua.LValue { return textOf(i, 6) },
		"indexes": func(i int) lua.LValue { return lua.LNumber(i) },
	} {
		s, object := newObjectStore()
		scratch := new(waitingScratch)
		s.SetSpill(NewSpill(scratch, 0), 2<<20)
		write := func(step, length int) {
			commitAndSpill(s, func() {
				for i := 1; i <= entries; i += step {
					must(object.Set(keyOf(i), textOf(i, length)))
				}
			})
		}
		write(1, 40)
		finishRound(s)
		write(stride, 41)

		scratch.announced, scratch.reads, scratch.waits = nil, 0, 0
		s.spiller.draining = true
		finishRound(s)
		if scratch.reads < entries/stride/2 || scratch.waits > scratch.reads/40 {
			t.Errorf("%s: the round has waited %d times for %d pages", name, scratch.waits, scratch.reads)
		}
	}
}
