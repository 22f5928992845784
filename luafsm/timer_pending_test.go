package luafsm

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// Listing an object's timers page by page must return each timer once, ordered by due time. A
// request for one page scans at most pendingVisitsMax timers, including those of other objects. To
// hit that limit, the test gives a second object thousands of timers, which are due after some of
// the listed object's timers and before the rest.
func TestPendingTimersInPages(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("t.lua", `local T = object "t"
object("noise", "t")
function T.replicated:arm(n, seconds) for _ = 1, n do after(seconds, "arm") end end`)
	r.call("t", "arm", 2, 30)
	r.call("t", "arm", 3, 10)
	for range pendingVisitsMax/2000 + 1 {
		r.call("noise", "arm", 2000, 20)
	}
	var ids []uint64
	pages := 0
	for q := (command.PendingQuery{Object: "t", Limit: 2}); pages == 0 || q.After != ""; pages++ {
		d := codec.NewDecoder(r.query(command.AppendPendingTimers(nil, q)).Values)
		d.ArrayLen()
		page, err := command.DecodePendingPage(&d)
		if err != nil {
			t.Fatal(err)
		}
		for _, timer := range page.Timers {
			ids = append(ids, timer.ID)
		}
		q.After = page.Next
	}
	if !slices.Equal(ids, []uint64{3, 4, 5, 1, 2}) || pages != 3 {
		t.Errorf("timers %v in %d pages", ids, pages)
	}
}
