package undo

import (
	"fmt"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/scripts"
)

func TestUndoAmongExpiringKeys(t *testing.T) {
	effort.Long(t)
	kv, _ := scripts.Get("kv.lua")
	// traffic stores keys for three seconds, of which the first expire meanwhile.
	traffic := func(s *scene) {
		for i := range 6 {
			s.call("kv:put", fmt.Sprint("session", i), i, 2)
			time.Sleep(500 * time.Millisecond)
		}
	}
	expectEmptyLater := func(s *scene) {
		time.Sleep(12 * time.Second)
		s.expect("kv.count + table.size(kv.data)", "0")
		s.expect("kv.timer == nil", "true")
	}
	runStories(t, []story{
		{"a mistake in another object", func(s *scene) {
			s.deploy(kv.Name, kv.Source)
			bad := s.call("bank:later", "x", 500, "add", "ann", 5)
			traffic(s)
			s.mustUndo(s.options(bad))
			s.expect("table.size(bank.holds)", "0")
			expectEmptyLater(s)
		}},
		{"the only put", func(s *scene) {
			s.deploy(kv.Name, kv.Source)
			s.mustUndo(s.options(s.call("kv:put", "a", 1, 500)))
			expectEmptyLater(s)
		}},
		{"a ttl that was too short", func(s *scene) {
			s.deploy(kv.Name, kv.Source)
			s.call("kv:put", "a", "right", 10)
			bad := s.call("kv:put", "a", "wrong", 1)
			traffic(s)
			s.mustUndo(s.options(bad))
			s.expect(`kv:get("a")`, `"right"`)
			s.mustUndo(s.options(bad))
			expectEmptyLater(s)
		}},
		{"a pop, after which the timer has ended", func(s *scene) {
			s.deploy(kv.Name, kv.Source)
			s.call("kv:put", "a", "right", 10)
			bad := s.call("kv:pop", "a")
			traffic(s)
			time.Sleep(2 * time.Second)
			s.expect("kv.timer == nil", "true")
			s.mustUndo(s.options(bad))
			s.expect(`kv:get("a")`, `"right"`)
			expectEmptyLater(s)
		}},
	})
}
