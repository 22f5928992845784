package spec

import "testing"

// Live queries must work in specs (Lua tests that run on a simulated cluster), with and without
// injected faults.
func TestLiveQueries(t *testing.T) {
	if r, text := defaultConfig(3).run(t, load(t, "testdata/watch/box_spec.lua")); !r.Passed {
		t.Error(text)
	}
}

// Some client-side methods of the built-in objects block, such as queue:take. They must wake up
// promptly even for a user who may call the object's methods but not read its state.
func TestHelpersWithMethodPermissions(t *testing.T) {
	if r, text := defaultConfig(0).run(t, load(t, "testdata/watch/helpers_spec.lua")); !r.Passed {
		t.Error(text)
	}
}
