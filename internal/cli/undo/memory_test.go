package undo

import (
	"runtime"
	"testing"

	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// storeMegabytes gives bank.large that many strings of 1 MiB. They share their memory.
func (s *scene) storeMegabytes(n int) {
	s.exec(`bank.large = {string.rep("x", 2^20)}`)
	for stored := 1; stored < n; stored += 10 {
		s.exec(`for _ = 1, ... do table.insert(bank.large, bank.large[1]) end`, min(10, n-stored))
	}
}

// allocatedBy returns how many bytes the process allocates while it runs a function.
func allocatedBy(run func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestLargeRepairs(t *testing.T) {
	effort.Long(t)
	runStories(t, []story{
		{"one value that no entry can hold is refused before it is encoded", func(s *scene) {
			s.storeMegabytes(64)
			o := s.options(s.exec(`bank.large = nil`))
			if bytes := allocatedBy(func() { s.expectRefusal(o, "which no log entry can hold") }); bytes > 48<<20 {
				s.t.Errorf("the refusal has allocated %d MiB", bytes>>20)
			}
		}},
		{"one is refused unless three copies fit, and may use the reserve", func(s *scene) {
			s.storeMegabytes(6)
			o := s.options(s.exec(`bank.large = nil`))
			o.FreeMemory = func() int64 { return space.Reserve() + 1e6 }
			o.SpareMemory = func() int64 { return 17 << 20 }
			s.expectRefusal(o, "the repair needs at least 18")
			o.SpareMemory = func() int64 { return 19 << 20 }
			s.mustUndo(o)
			s.expect("#bank.large", "6")
		}},
	})
}

// Garbage never causes a refusal.
func TestGuardCollectsBeforeItRefuses(t *testing.T) {
	collections := func() uint32 {
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return stats.NumForcedGC
	}
	for name, ask := range map[string]func(*memoryGuard, int64) error{"replay": func(g *memoryGuard, _ int64) error { return g.check() }, "repair": (*memoryGuard).afford} {
		before := collections()
		room := func() int64 { return int64(collections()-before) << 30 }
		g := memoryGuard{free: room, spare: room, interrupted: t.Context().Err}
		for range 2 {
			if err := ask(&g, 100<<20); err != nil {
				t.Error(err)
			}
		}
		if n := collections() - before; n != 1 {
			t.Errorf("the guard has forced %d collections, expected 1, when memory for the %s was short", n, name)
		}
	}
}
