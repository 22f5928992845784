package luafsm

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// Listing an object's timers page by page returns each timer once, in the order in which they are
// due. One query examines only a limited number of timers. To reach that limit, the test gives
// another object thousands of timers, which are due between those of the listed object.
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
