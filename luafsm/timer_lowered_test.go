package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/quota"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
)

// periodicJobs has a job that grows the state, one that shrinks it, and a queue's reservation.
const periodicJobs = `function D.replicated:grow() self.other[#self.other + 1] = ("x"):rep(200) after(1, "grow") end
function D.replicated:shrink() self.rows[next(self.rows)], self.count = nil, self.count - 1 after(1, "shrink") end
function D.replicated:once() self.other[#self.other + 1] = ("x"):rep(1000) end
function D.replicated:arm(method, n) for _ = 1, n do after(1, method) end end
function D.replicated:take()
  local key, row = next(self.rows)
  self.rows[key], self.other[key] = nil, row
  after(3600, "add", 0)
end`

// newJobsRig returns a rig whose state has five times the voters' room.
func newJobsRig(t *testing.T, version int) *rig {
	r := rigAt(t, version)
	r.set(command.DerivedQuota, tinyRoom)
	r.set("call_bytes", smallCallBytes)
	r.mustSetQuota(quota.ColdRatio * tinyRoom)
	r.mustDeploy("data.lua", textsScript("", periodicJobs))
	r.addTexts(2500)
	return r
}

// While the voters hold much less than the state, a job that deletes runs, and one that grows the state waits. The waiting
// job resumes when the quota returns. In earlier versions it fails.
func TestTimersOutlastALoweredQuota(t *testing.T) {
	for _, c := range []struct {
		setting           string
		lowered, restored float64
	}{
		{command.DiskQuota, tinyRoom, quota.ColdRatio * tinyRoom},
		{command.DerivedQuota, tinyRoom / 4, tinyRoom},
	} {
		for version, want := range map[int]string{
			int(quirk.LoweredQuotaFailsTimers) - 1: "1 pending, 1 failed, 0 evicted",
			MachineVersion:                         "2 pending, 0 failed, 0 evicted",
		} {
			r := newJobsRig(t, version)
			r.call("data", "arm", "grow", 1)
			r.call("data", "arm", "shrink", 1)
			r.set(c.setting, c.lowered)
			r.runFor(5000)
			r.expect("the rows and the runs", r.mustExec("return data.count, #data.other"), "2495 0")
			r.set(c.setting, c.restored)
			r.runFor(5000)
			r.expect(fmt.Sprintf("the timers after %s, in version %d", c.setting, version), r.timerCounts(), want)
		}
	}
}

// The operator knows of a lower state_bytes, so timers don't add to a state that is far beyond it.
func TestTimerFailsFarBeyondTheChosenQuota(t *testing.T) {
	r := newJobsRig(t, MachineVersion)
	r.call("data", "arm", "grow", 1)
	r.mustSetQuota(2 * tinyRoom)
	r.runFor(2000)
	r.expect("the timers that raise the alarm", fmt.Sprint(r.m.StuckTimers()), "1")
}

// Any number of timers waits under a cap, and workers can still reserve their jobs.
func TestManyTimersWaitUnderACap(t *testing.T) {
	effort.Long(t)
	const timers = 12_000
	r := newRig(t)
	r.set(command.DerivedQuota, quota.ShareBaseMin)
	r.mustDeploy("data.lua", textsScript("", periodicJobs))
	r.addTexts(100)
	r.callMany(timers/1000, "data", "arm", func(int) []any { return []any{"once", 1000} })
	r.set(command.HeldQuota, 1)
	before := r.m.Usage().Bytes
	r.clock += 1000
	r.fireAll()
	added, share := r.m.Usage().Bytes-before, int64(r.m.limits.failedBytes())
	if added < share+quota.Overdraft || added > timers*waitingBytes {
		t.Errorf("%d timers have added %d bytes, with a share of %d", timers, added, share)
	}
	r.expect("the waiting and the stuck timers", fmt.Sprint(r.m.FailedTimers(), r.m.StuckTimers()), fmt.Sprint(timers, 0))
	r.expect("a reservation", show(r.call("data", "take")), "")
}
