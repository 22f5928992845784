package luafsm

import (
	"runtime"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// Reading a halted migration allocates, so allocations show how often a load reads them.
func TestLoadOverHaltedMigrationsIsLinear(t *testing.T) {
	allocations := func(instances int) uint64 {
		r := newRig(t)
		r.mustDeploy("data.lua", countingScript("", ""))
		r.createInstances(instances)
		e := r.extract("t*")
		r.mustDeploy("data.lua", countingScript("version = 2, stepwise = true", "assert(not cursor) return 1"))
		if halted := r.runMigrations(); halted < instances {
			t.Fatalf("only %d of %d migrations have halted", halted, instances)
		}
		r.stage(e)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r.mustApply(e.commit())
		runtime.ReadMemStats(&after)
		return after.Mallocs - before.Mallocs
	}
	if few, many := allocations(100), allocations(400); many > 6*few {
		t.Errorf("%d allocations for 100 instances, and %d for 400", few, many)
	}
}

// Each repeat of a commit names all objects, so the repeats must not grow with those. Machine version 12 keeps its steps.
func TestLoadOfIndexedInstancesIsLinear(t *testing.T) {
	usual := buildSteps
	t.Cleanup(func() { buildSteps = usual })
	buildSteps = 1000
	repeats := func(r *rig) (n int) {
		r.mustDeploy("data.lua", `local D = object("data", {indexes = {rows = {by_n = {"n"}}}})
function D:init() self.rows = {{n = 1}, {n = 2}} end`)
		r.createInstances(400)
		e := r.extract("t*")
		r.mustExec("t399.rows = {}")
		r.stage(e)
		for strings.Contains(r.cmd(e.commit()), command.Building) {
			n++
		}
		r.expect("the entries", r.exec(`return table.with_index(t399, "by_n"):count()`), "2")
		return n
	}
	old := newRigV1(t)
	old.mustApply(command.AppendUpgrade(nil, 12))
	if was, is := repeats(old), repeats(newRig(t)); was < 80 || is > 4 {
		t.Errorf("%d repeats, and %d under version 12; want at most 4, and at least 80", is, was)
	}
}

// A trial accepts a load under exactly the write limit that the load has used.
func TestLoadAndItsTrialAreChargedAlike(t *testing.T) {
	effort.Long(t)
	from, to := newRig(t), newFullRig(t, MachineVersion, 128)
	from.mustDeploy("data.lua", countingScript("", ""))
	from.createInstances(500)
	e := from.extract("t*")
	to.mustDeploy("data.lua", countingScript("version = 2", "self:count(1)"))
	target := command.LoadTarget{Settings: to.m.limits.infos(0),
		Scripts: to.m.code.scripts}
	to.stage(e)
	limit := to.m.meter.writeLimit()
	to.mustApply(e.commit())
	used := limit - to.m.store.AllowanceLeft()
	for limit, fits := range map[int64]bool{used: true, used - 1000: false} {
		target.WriteLimit = limit
		if _, err := TryLoad(target, e.plan, &e.pages, Options{Room: LeastRoom}, func() error { return nil }); (err == nil) != fits {
			t.Errorf("the load has used %d bytes, and a trial with %d ends with %v", used, limit, err)
		}
	}
}
