package luafsm

import "testing"

// A live range runs again when one of its own keys changes or expires, even if no timer fires.
func TestLiveKVRangeDependsOnlyOnItsKeys(t *testing.T) {
	r := libraryRig(t, "kv", `kv:put("app/a", 1, 10.5) kv:put("app/b", 2, 500)`, "nil")
	r.mustExec(`for i = 1, 5000 do kv:put("app/c" .. i, i, 9000) end`)
	l := NewLive(NewQuerier())
	watcher := subscribe(l, "", "kv", "range", args("app/", 10_000))
	r.catchUp(l)
	began := r.clock
	for _, step := range []struct {
		what string
		do   func()
		runs int
	}{
		{"writes to other keys", func() { r.mustExec(`kv:set("app", 1) kv:put("apple", 1, 1)`) }, 0},
		{"the expiry of another key", func() { r.runFor(3000) }, 0},
		{"a write to one of its keys", func() { r.call("kv", "swap", "app/b", 2, 3) }, 1},
		{"the time before a deadline", func() { r.m.SetQueryClock(began + 10_000) }, 0},
		{"a deadline", func() { r.m.SetQueryClock(began + 12_000) }, 1},
		{"the time after that key was removed", func() {
			r.runFor(9000)
			r.catchUp(l)
			r.m.SetQueryClock(began + 20_000)
		}, 0},
		{"a jump past a deadline", func() { r.m.SetQueryClock(began + 600_000) }, 1},
	} {
		results := len(watcher.results)
		step.do()
		runs := r.catchUp(l)
		if delivered := len(watcher.results) - results; runs != step.runs || delivered != step.runs {
			t.Errorf("after %s: %d runs and %d results, expected %d", step.what, runs, delivered, step.runs)
		}
	}
}
