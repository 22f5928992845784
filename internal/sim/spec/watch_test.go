package spec

import "testing"

// Live queries work in specs, with and without faults.
func TestLiveQueries(t *testing.T) {
	if r, text := config(3).run(t, load(t, "testdata/watch/box_spec.lua")); !r.Passed {
		t.Error(text)
	}
}

// The waiting helpers of the built-in objects wake promptly for a user who may not read the state.
func TestHelpersWithMethodPermissions(t *testing.T) {
	if r, text := config(0).run(t, load(t, "testdata/watch/helpers_spec.lua")); !r.Passed {
		t.Error(text)
	}
}
