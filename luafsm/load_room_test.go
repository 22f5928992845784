package luafsm

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// tightRig is a billingRig whose quota of 40 MB is all that the memory holds. The object billing has the
// given megabytes of data.
func tightRig(t *testing.T, version, megabytes int) *rig {
	r := billingRig(t, version)
	r.mustDeploy("billing.lua", billingScript+` function B.replicated:heavy() for _ = 1, 20 do after(0, "renew", ("t"):rep(50000)) end end`)
	r.set(settingQuota, 40e6)
	for range megabytes {
		r.call("billing", "add", 1_000_000)
	}
	return r
}

func (r *rig) failMegabytes(object string, megabytes int) {
	for range megabytes {
		r.call(object, "heavy")
		r.fireAll()
	}
}

// followQuotaAdvice sets the quota to the number at the end of a message.
func (r *rig) followQuotaAdvice(message string) {
	r.t.Helper()
	quota, err := strconv.ParseFloat(message[strings.LastIndex(message, " ")+1:], 64)
	if err != nil {
		r.t.Fatalf("%q names no quota", message)
	}
	r.set(settingQuota, quota)
}

// Routine failures have taken all the room that they can get. Putting back an object of 45 % of the quota
// neither fails nor evicts, whether they are its own or another's.
func TestLoadBesideRoutineFailures(t *testing.T) {
	effort.Long(t)
	for _, owner := range []string{"noisy", "billing"} {
		r := tightRig(t, evictingVersion, 18)
		r.failMegabytes(owner, 13)
		r.fail(owner, 1000)
		before := r.timerCounts()
		e := r.extract("billing")
		r.expect("the report", r.mustApply(e.begin()), "billing: replaced")
		r.stage(e)
		r.expect("room for other calls", show(r.call("noisy", "add", 1)), "")

		var dump bytes.Buffer
		v := r.m.Publish()
		must(v.Dump(&dump))
		v.Release()
		if measured, _, err := Measure(&dump, 1); err != nil || measured != r.m.meter.used() {
			t.Errorf("the dump measures %d bytes, want %d; %v", measured, r.m.meter.used(), err)
		}
		r.m = restored(t, r.m)
		r.mustApply(e.commit())
		r.applyTicks(2)
		r.expect("the timers of "+owner, r.timerCounts(), before)
	}
}

func TestStagedCopyEvictsInVersion8(t *testing.T) {
	effort.Long(t)
	r := tightRig(t, 8, 12)
	r.failMegabytes("noisy", 10)
	r.loadAll(r.extract("billing"))
	if r.timerList().Evicted == 0 {
		t.Errorf("got %s, want evictions", r.timerCounts())
	}
}

// A load that adds data evicts nothing while the memory holds both. The usual limit returns with the room.
func TestGrowingLoadKeepsFailedTimers(t *testing.T) {
	effort.Long(t)
	r := tightRig(t, evictingVersion, 0)
	r.failMegabytes("noisy", 28)
	r.loadAll(tightRig(t, evictingVersion, 9).extract("billing"))
	r.applyTicks(2)
	r.expect("after the load", r.timerCounts(), "0 pending, 560 failed, 0 evicted")

	r.mustExec("billing.rows = {}")
	r.failMegabytes("noisy", 4)
	if total, limit := r.m.meter.used()+r.m.meter.failedSize(), r.m.limits.quota.BorrowingLimit(); total > limit {
		t.Errorf("data and failed timers take %d bytes, want at most %d", total, limit)
	}
}

// If the memory can't hold both, the load says so, and names a quota that keeps all failed timers.
func TestLoadReportsEviction(t *testing.T) {
	effort.Long(t)
	e := tightRig(t, evictingVersion, 15).extract("billing")
	for _, followAdvice := range []bool{false, true} {
		r := tightRig(t, evictingVersion, 0)
		r.failMegabytes("noisy", 28)
		report := show(decodeResult(t, r.m.DryRun(e.begin(), r.clock, nil)))
		if followAdvice {
			r.followQuotaAdvice(report)
		}
		warned := strings.Contains(r.mustApply(e.begin()), "evict up to")
		r.stage(e)
		if total := r.m.meter.usedByData() + r.m.meter.stagedGrowth() + r.m.meter.failedSize(); total > r.m.limits.quota.Capacity() {
			t.Errorf("the state takes %d bytes during the load", total)
		}
		r.mustApply(e.commit())
		if evicted := r.timerList().Evicted > 0; evicted == followAdvice || warned != evicted {
			t.Errorf("advice followed: %t, warned: %t; %s", followAdvice, warned, r.timerCounts())
		}
	}
}

// A load is refused if its own failed timers can't be kept, and succeeds with the quota that it names.
func TestLoadNamesTheQuotaForItsFailedTimers(t *testing.T) {
	from := tightRig(t, evictingVersion, 0)
	from.failMegabytes("noisy", 12)
	e := from.extract("noisy")
	r := tightRig(t, evictingVersion, 30)
	r.followQuotaAdvice(r.apply(e.begin())[0].Message)
	r.loadAll(e)
	r.expect("loaded", r.timerCounts(), "0 pending, 240 failed, 0 evicted")
}

// The upgrade from version 8 keeps as many failed timers as fit.
func TestUpgradeFromVersion8EvictsNothing(t *testing.T) {
	r := billingRig(t, 8)
	r.fail("noisy", 4500)
	before := r.timerList()
	r.mustApply(command.AppendUpgrade(nil, MachineVersion))
	r.applyTicks(2)
	if after := r.timerList(); before.Evicted == 0 || after.Failed != before.Failed {
		t.Errorf("%d failed and %d evicted before the upgrade; now %s", before.Failed, before.Evicted, r.timerCounts())
	}
}
