package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A shifted timestamp may take more or fewer bytes in a timer's arguments, and so change its weight.
func TestResetClockKeepsTheWeightsOfFailedTimers(t *testing.T) {
	r := newRig(t)
	r.clock = 1_800_000_000_500
	r.mustDeploy("jobs.lua", `local J = object "jobs"
function J.replicated:add() self.due = now() after(0, "expire", self.due) end
function J.replicated:expire(due) error("bug") end`)
	r.call("jobs", "add")
	r.fireAll()
	r.expect("before the reset", r.timerCounts(), "0 pending, 1 failed, 0 evicted")
	r.clock -= 86_400_500
	r.m.ResetClock(r.clock, map[string][]string{"jobs.lua": {"due"}})
	r.resolveAll(command.DiscardTimers)
	if left := r.m.meter.failedSize(); left != 0 {
		t.Errorf("the indexes still have %d bytes", left)
	}
}
