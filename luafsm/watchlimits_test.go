package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A long key is repeated in the path of every change below it. Those paths count against the limit
// on the changes of one log entry, because otherwise a few thousand writes would take gigabytes.
func TestWatchPathsAreBounded(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("t.lua", `local T = object "t"
local LONG = ("k"):rep(100000)
function T:init() self[LONG] = {} end
function T.replicated:fill(n) local t = self[LONG] for i = 1, n do t[i] = n end end`)
	r.m.WatchPlace("t", nil)
	for writes, wantTooLarge := range map[int]bool{10: false, 1000: true} {
		r.call("t", "fill", writes)
		bytes, tooLarge := 0, false
		for _, c := range r.m.Changes() {
			bytes, tooLarge = bytes+len(c.Path), tooLarge || c.TooLarge
		}
		if bytes == 0 || bytes > 2*changesBytesMax || tooLarge != wantTooLarge {
			t.Errorf("%d writes: paths of %d bytes, too large: %v", writes, bytes, tooLarge)
		}
	}
	if res := r.query(command.AppendExplain(nil, "t", "fill", args(999))); res.Code != command.CodeOK || len(res.Values) > 2*explainBytesMax {
		t.Errorf("an explanation of %d bytes: %v", len(res.Values), res.Err())
	}
}
