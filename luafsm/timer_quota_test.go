package luafsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// fullOfFailures returns a rig whose timers have all failed with long errors, after they had filled a quota of 1 MB.
func fullOfFailures(t *testing.T) (r *rig, timers int) {
	r = billingRig(t, MachineVersion)
	r.mustDeploy("billing.lua", billingScript+` function B.replicated:remind() assert(self.fixed, ("x"):rep(400)) self.renewed = self.renewed + 1 end
		function B.replicated:arm() for _ = 1, 20 do after(0, "remind") end end`)
	r.mustExec("billing.fixed = false")
	r.set(settingQuota, 1e6)
	for r.call("billing", "arm").Code == command.CodeOK {
		timers += 20
	}
	r.fireAll()
	return r, timers
}

// fillWithData takes what is left of the quota.
func (r *rig) fillWithData() {
	for _, bytes := range []int{10_000, 1} {
		for r.call("noisy", "add", bytes).Code == command.CodeOK {
		}
	}
}

// Timers that fail at a full quota are all kept, and a retry runs them although other data has taken the rest.
func TestFailedTimersAreKeptAtAFullQuota(t *testing.T) {
	r, timers := fullOfFailures(t)
	r.expect("after the failures", r.timerCounts(), fmt.Sprintf("0 pending, %d failed, 0 evicted", timers))
	r.expect("the timers that raise the alarm", fmt.Sprint(r.m.StuckTimers()), fmt.Sprint(timers))
	usage := r.m.Usage()
	if usage.FailedTimerBytes < usage.Quota/2 || usage.Bytes < usage.FailedTimerBytes || usage.Bytes > usage.Quota+usage.Quota/failedShareDivisor {
		t.Errorf("got %+v, want a quota that the failed timers fill", usage)
	}
	var dump bytes.Buffer
	v := r.m.Publish()
	must(v.Dump(&dump))
	v.Release()
	if measured, _, err := Measure(&dump, 1); err != nil || measured != usage.Bytes {
		t.Errorf("the dump measures %d bytes, want %d; %v", measured, usage.Bytes, err)
	}
	listed := r.timerList().Timers
	r.expectPart("the first error", listed[0].Error, "xxx")
	r.expect("a later error", listed[len(listed)-1].Error, errorNotKept)

	r.fillWithData()
	r.resolveAll(command.RetryTimers)
	r.expect("after a retry in vain", r.timerCounts(), fmt.Sprintf("0 pending, %d failed, 0 evicted", timers))
	r.mustExec("billing.fixed = true")
	r.set(settingQuota, 100_000)
	r.resolveAll(command.RetryTimers)
	r.expect("renewed", r.field("billing", "renewed"), fmt.Sprint(timers))
}

// A timer that fails without its error's text takes no more of the quota than before.
func TestFailureWithoutTextAddsNothing(t *testing.T) {
	r, _ := fullOfFailures(t)
	r.set(settingQuota, 1.2e6)
	r.call("billing", "arm")
	pending := r.m.meter.used()
	r.fireAll()
	if failed := r.m.meter.used(); failed > pending {
		t.Errorf("the usage has grown from %d to %d bytes", pending, failed)
	}
}

// A full quota doesn't refuse the deploy that restores the method of parked timers. Until then they raise the alarm.
func TestParkedTimersAreRearmedAtAFullQuota(t *testing.T) {
	r, timers := fullOfFailures(t)
	withMethod, _ := r.m.code.source("billing.lua")
	r.mustExec("billing.fixed = true")
	r.mustDeploy("billing.lua", billingScript)
	r.resolveAll(command.RetryTimers)
	r.expect("the timers that raise the alarm", fmt.Sprint(r.m.StuckTimers()), fmt.Sprint(timers))
	r.fillWithData()
	r.mustDeploy("billing.lua", withMethod)
	r.fireAll()
	r.expect("renewed", r.field("billing", "renewed"), fmt.Sprint(timers))
}

func TestWaitingTimersAreNotStuck(t *testing.T) {
	m := mixedTimersRig(t, MachineVersion).m
	if failed, stuck := m.FailedTimers(), m.StuckTimers(); failed != 43 || stuck != 40 {
		t.Errorf("%d of %d timers are stuck, want all but the 3 that wait for room", stuck, failed)
	}
}

// A load needs room for its failed timers, and keeps them with or without their errors.
func TestLoadNeedsRoomForFailedTimers(t *testing.T) {
	r, timers := fullOfFailures(t)
	e := r.extract("billing")
	r.mustRefuse(e.begin(), "raise the setting "+settingQuota)
	r.set(settingQuota, float64(r.m.meter.used())+float64(e.plan.Bytes))
	r.loadAll(e)
	r.expect("loaded", r.timerCounts(), fmt.Sprintf("0 pending, %d failed, 0 evicted", timers))
	listed := r.timerList().Timers
	r.expectPart("the first error", listed[0].Error, "xxx")
	r.expect("a later error", listed[len(listed)-1].Error, errorNotKept)
}

// After the upgrade, data no longer displaces failed timers, and nothing is left of the indexes for evicting them.
func TestUpgradeEndsEviction(t *testing.T) {
	r := billingRig(t, evictingVersion)
	r.fail("billing", 1200)
	before := r.m.Digest()
	r.m.DryRun(command.AppendUpgrade(nil, MachineVersion), r.clock, nil)
	r.expect("the digest after a dry run", fmt.Sprint(r.m.Digest()), fmt.Sprint(before))
	r.mustApply(command.AppendUpgrade(nil, MachineVersion))
	if left := r.m.sizeOf(sectionFailedOwners, sectionFailedRanks); left != 0 {
		t.Errorf("the indexes still have %d bytes", left)
	}
	r.fillWithData()
	r.expect("at a full quota", r.timerCounts(), "0 pending, 1200 failed, 0 evicted")
	r.resolveAll(command.DiscardTimers)
	r.expect("a call after a discard", show(r.call("noisy", "add", 100_000)), "")
}
