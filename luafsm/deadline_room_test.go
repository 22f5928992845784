package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// fullOfRows lets so many rows fail at a full quota. Each needs 1,000 bytes, and t.filler has room for all of them. It
// returns a counter of the failures since.
func (r *rig) fullOfRows(rows int) (failures *int) {
	r.mustDeploy("t.lua", `local T = object("t", {indexes = {rows = {by_due = {"due", fire = "ring"}}}})
function T:init() self.rows, self.filler = {}, {} end
---@private
function T.replicated:ring(key) self.rows[key] = {text = ("x"):rep(1000)} end`)
	r.mustExec(fmt.Sprintf(`for i = 1, %d do t.rows[("k"):rep(i %% 7) .. i], t.filler[i] = {due = 1001}, ("x"):rep(2000) end`, rows))
	r.fillQuota()
	r.runFor(1000)
	failures = new(int)
	r.m.opts.TimerFailure = func(Failure) { *failures++ }
	return failures
}

func (r *rig) rowsLeft() string { return r.mustExec(`return table.with_index(t, "by_due"):count()`) }

// The regular retry of 500 rows comes after six seconds.
func TestRowsWakeWhenThereIsRoom(t *testing.T) {
	for name, makeRoom := range map[string][]byte{
		"a deletion":     command.AppendExec(nil, "t.filler = nil", args()),
		"a higher quota": command.AppendSetting(nil, 0, 0, "state_bytes", 1<<26),
	} {
		r := newRig(t)
		r.fullOfRows(500)
		r.m = restored(t, r.m)
		r.mustApply(makeRoom)
		r.runFor(1100)
		r.expect("the rows left after "+name, r.rowsLeft(), "0")
		r.expect("the timers", r.timerCounts(), "0 pending, 0 failed, 0 evicted")
		r.checkDeadlines()
	}
}

// Room that is too little costs a few failures, and neither postpones the regular retry nor prevents the next early one.
func TestEarlyRoundsAreLimited(t *testing.T) {
	r := newRig(t)
	failures := r.fullOfRows(1000)
	regular, _ := r.m.NextTimer()
	for round := 1; round <= 3; round++ {
		r.mustExec(fmt.Sprintf(`t.filler[1] = ("x"):rep(%d)`, 2000-100*round))
		r.runFor(2500)
		r.expect("the failures", fmt.Sprint(*failures), fmt.Sprint(round*earlyFailuresMax))
		next, _ := r.m.NextTimer()
		r.expect("the next retry", fmt.Sprint(next), fmt.Sprint(regular))
		r.checkDeadlines()
	}
	r.mustExec(`for i = 2, 100 do t.filler[i] = "" end`)
	r.runFor(1100)
	r.expect("with room for some", r.mustExec(`return table.with_index(t, "by_due"):count() < 850`), "true")

	*failures = 0
	r.runFor(regular - r.clock)
	r.expect("the failures of the regular retry", fmt.Sprint(*failures), r.rowsLeft())
	r.mustExec("t.filler = nil")
	r.runFor(1100)
	r.expect("with room for all", r.rowsLeft(), "0")
}
