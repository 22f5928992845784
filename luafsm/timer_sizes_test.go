package luafsm

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
)

// The quota decides on a retry or a load before it has happened, so those commands compute sizes that the
// store can't report yet. These tests compare the computed sizes with what the store counts afterwards.

// mixedTimersRig returns a rig whose object crowd has timers that are pending, failed, parked for a missing
// method, and waiting for the quota. They have arguments of many lengths.
func mixedTimersRig(t *testing.T, version int) *rig {
	r := rigAt(t, version)
	r.mustApply(deployCommand(crowdScript(1, false, true, "")))
	r.call("crowd", "plan", 20, 0, "fail")
	r.call("crowd", "plan", 20, 0, "optional")
	r.call("crowd", "plan", 20, 1000, "fail")
	r.mustApply(deployCommand(crowdScript(1, false, false, "")))
	r.fireAll()
	r.call("crowd", "plan", 3, 0, "grow")
	r.set(settingQuota, float64(r.m.meter.used()/2))
	r.fireAll()
	return r
}

// sumOfDiscounts returns what the records below a table count less.
func sumOfDiscounts(t *state.Table) int64 {
	sum := t.Discount()
	for it := t.Iter(nil); ; {
		_, value, ok := it.Next()
		if !ok {
			return sum
		}
		if inner, isTable := state.TableOf(value); isTable {
			sum += sumOfDiscounts(inner)
		}
	}
}

func TestPredictedRearmMatchesTheStore(t *testing.T) {
	for _, version := range []int{6, 8, evictingVersion} {
		m := mixedTimersRig(t, version).m
		discounts := func() (sum int64) {
			for _, name := range m.limits.counted() {
				sum += sumOfDiscounts(m.store.Section(name))
			}
			return sum
		}
		seen := map[string]bool{}
		for _, id := range m.timers.ids(sectionFailed, sectionParked) {
			record, section := m.timers.record(id)
			kind := section + " " + textOf(record, nil, "waits")
			seen[kind] = true
			var predicted batchedChanges
			m.timers.predictRearm(id, &predicted)
			usedBefore, discountsBefore := m.meter.used(), discounts()
			inBatches(&m.core, []int64{id}, m.timers.rearm)
			actual := batchedChanges{growth: m.meter.used() - usedBefore, lostDiscount: discountsBefore - discounts(), setsTimer: true}
			if predicted != actual {
				t.Fatalf("version %d, timer %d (%s): predicted %+v, but the store has %+v", version, id, kind, predicted, actual)
			}
		}
		if version == evictingVersion && len(seen) != 3 {
			t.Errorf("the timers were %v, expected failed, parked and waiting ones", seen)
		}
	}
}

// replacedSize gives what the store loses when the object goes. An object that was loaded has aliases too.
func TestReplacedSizeMatchesTheStore(t *testing.T) {
	for _, loaded := range []bool{false, true} {
		r := mixedTimersRig(t, evictingVersion)
		r.set(settingQuota, 1e7)
		if loaded {
			r.loadAll(r.extract("crowd"))
		}
		data, failed := r.m.loads.replacedSize(r.extract("crowd").plan)
		sizes := func() (data, failed int64) { // without what replacedSize leaves out
			failed = r.m.meter.failedSize() - r.m.sizeOf(sectionFailedRanks)
			if failed > 0 {
				failed -= state.EntryBytes + int64(len("crowd")) // its total in sectionFailedOwners
			}
			return r.m.meter.used() - r.m.sizeOf(sectionMeta, sectionTimerWaits), failed
		}
		dataBefore, failedBefore := sizes()
		r.mustApply(command.AppendDrop(nil, 0, 0, "crowd"))
		dataAfter, failedAfter := sizes()
		if data != dataBefore-dataAfter || failed != failedBefore-failedAfter || failed == 0 {
			t.Errorf("loaded %v: computed %d bytes of data and %d of failed timers, but the store has lost %d and %d",
				loaded, data, failed, dataBefore-dataAfter, failedBefore-failedAfter)
		}
	}
}
