package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func lateScript(options string) string {
	return `local M = object("meter", {` + options + `})
function M:init() self.billed, self.due = 0, now() + 1 after(1, "bill") end
function M:migrate(_, cursor) after(-5, "note") return not cursor end
function M.replicated:bill()
  self.billed, self.due = self.billed + 1, self.due + 1
  after(self.due - now(), "bill")
end
function M.replicated:arm(seconds, ...) after(seconds, ...) end
function M.replicated:note() self.noted = self.billed end`
}

// A job that has ended under version 8 can be retried. It catches up, and another timer need not wait for that.
func TestPeriodicJobCatchesUp(t *testing.T) {
	r := rigAt(t, 8)
	r.mustDeploy("meter.lua", lateScript(""))
	r.clock += 999_000
	r.fireAll()
	r.expect("version 8", r.timerList().Timers[0].Error, "meter.lua:6: bad argument #1 to 'after' (seconds out of range)")
	r.mustApply(command.AppendUpgrade(nil, MachineVersion))
	r.mustApply(command.AppendTimers(nil, command.RetryTimers, 0))
	r.applyTicks(10)
	r.call("meter", "arm", 0, "note")
	r.fireAll()
	r.expect("runs before the other timer", r.field("meter", "noted"), "11")
	r.expect("runs", r.field("meter", "billed"), "1001")
	r.expect("at the end", r.timerCounts(), "1 pending, 0 failed, 0 evicted")
}

func TestMigrateMaySetLateTimers(t *testing.T) {
	for _, stepwise := range []bool{false, true} {
		r := newRig(t)
		r.mustDeploy("meter.lua", lateScript(""))
		backup := r.extract("meter")
		next := command.Script{Name: "meter.lua", Source: lateScript(fmt.Sprint("version = 2, stepwise = ", stepwise))}
		for _, migrate := range []func(){func() { r.mustApply(deployCommand(next)) }, func() { r.loadAll(backup) }} {
			migrate()
			r.applyTicks(5)
			r.expect("noted", r.field("meter", "noted"), "0")
		}
	}
}

// A client is told of a negative delay, even right after a timer or a migrate has set one.
func TestClientsCannotSetLateTimers(t *testing.T) {
	const advice = "use math.max(0, seconds)"
	r := newRig(t)
	r.mustDeploy("meter.lua", lateScript(""))
	for _, cmd := range [][]byte{
		command.AppendCall(nil, 0, 0, "meter", "arm", args(-1, "note")),
		command.AppendExec(nil, `meter:arm(-1, "note")`, args()),
		command.AppendDeploy(nil, 0, 0, []command.Script{
			{Name: "meter.lua", Source: lateScript("version = 2")},
			{Name: "user.lua", Source: `local U = object "user" function U:init() meter:arm(-1, "note") end`},
		}),
	} {
		r.clock += 5000
		r.fireAll()
		r.mustRefuse(cmd, advice)
	}
	r.mustExec(`meter:arm(math.max(0, -1), "note")`)

	r.mustExec(`meter:arm(0, "arm", 0/0, "note")`)
	r.fireAll()
	r.expect("a timer with a delay of NaN", r.timerCounts(), "1 pending, 1 failed, 0 evicted")
}
