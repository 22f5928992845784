package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// Each change that is reported to a watch includes its full path, so a long key is repeated for
// every write to the table under that key. The paths must count against the size limit on one log
// entry's changes. Otherwise a few thousand writes could use gigabytes of memory.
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
