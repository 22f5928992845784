package luafsm

import (
	"fmt"
	"testing"
)

// An outage begins at any time in the first half of a ttl, and ends at any later time. The instance is
// listed throughout, has time for its next renewal, and without that goes within a ttl.
func TestRegistryOutlastsAnyOutage(t *testing.T) {
	const ttlMs = 10_000
	r := libraryRig(t, "registry", "", `#registry:find("web"), registry.count`)
	r.set("instructions", 1000)
	// An outage at exactly half stands for a leader that logs the timer after losing its quorum.
	for _, begins := range []int64{0, 4999, 5000} {
		for _, ends := range []int64{5200, 9999, 10_000, 10_001, 12_000, 3_600_000} {
			what := fmt.Sprintf("an outage from %d to %d ms: ", begins, ends)
			r.call("registry", "register", "web", "a", 1, ttlMs/1000)
			r.runFor(begins)
			r.clock += ends - begins
			r.m.SetQueryClock(r.clock)
			r.expect(what+"before any timer", r.read(), "1 1")
			r.runFor(ttlMs/2 - 1)
			r.m.SetQueryClock(r.clock)
			r.expect(what+"half a ttl later", r.read(), "1 1")
			r.runFor(ttlMs / 2)
			r.expect(what+"a ttl later", r.read(), "0 0")
		}
	}
}

func TestRegistryRenewsAtAFullQuota(t *testing.T) {
	for name, setup := range map[string]string{
		"a new instance":              "",
		"an older version's instance": "registry.services.web.a.grace = nil",
	} {
		t.Run(name, func(t *testing.T) {
			r := libraryRig(t, "registry", `registry:register("web", "a", 1, 10)`, "registry.count")
			r.mustExec(setup + " return")
			r.fillQuota()
			for _, pauseMs := range []int64{1000, 4000, 5000, 9000, 1000} {
				r.runFor(pauseMs)
				r.mustExec(`assert(registry:renew("web", "a", 10))`)
			}
			r.set("state_bytes", 1<<20)
			r.runFor(2000)
			r.clock += 60_000 // an outage
			r.runFor(1000)
			r.expect("instances after an outage", r.read(), "1")
			r.fillQuota()
			r.runFor(9000)
			r.expect("instances a ttl later", r.read(), "0")
		})
	}
}

// No timer fires here, as when those of other objects are ahead. Renewals stand in for them, even at a
// full quota, and an outage meanwhile removes no healthy instance.
func TestRegistryWithoutTimers(t *testing.T) {
	const renew = `assert(registry:renew("web", "a", 10) and registry:renew("web", "b", 10))`
	r := libraryRig(t, "registry", `registry:register("web", "a", 1, 10) registry:register("web", "b", 1, 10)
for i = 1, 9 do registry:register("web", "static" .. i, 1, 3600) end
for i = 1, 50 do registry:register("db", "dead" .. i, 1, 10) end`, `#registry:find("web"), #registry:find("db")`)
	r.fillQuota()
	for range 5 {
		r.clock += 5000
		r.mustExec(renew)
	}
	r.expect("after two and a half ttls", r.read(), "11 0")

	r.clock += 60_000
	r.mustExec(`assert(registry:renew("web", "a", 10))`)
	r.clock += 5000
	r.mustExec(renew)
	r.runFor(1000)
	r.expect("instances once the timers have run", r.field("registry", "count"), "11")
}

// A leader that has just lost its quorum logs a renewal, which commits after the outage. That it came after
// a neighbour's deadline doesn't show that the neighbour could have renewed.
func TestRegistryTrustsNoRenewalFromADeposedLeader(t *testing.T) {
	r := libraryRig(t, "registry", `registry:register("web", "a", 1, 2) registry:register("web", "b", 1, 2)`, "")
	r.clock += 2500
	r.mustExec(`registry:renew("web", "a", 2)`)
	r.clock += 60_000
	r.mustExec(`assert(registry:renew("web", "b", 2))`)
}

// Dead instances whose deadlines differ leave in groups, and no group holds up the next for long.
func TestRegistryWithoutTimersDropsStaggeredInstances(t *testing.T) {
	r := libraryRig(t, "registry", `registry:register("web", "alive", 1, 10)`, `#registry:find("web")`)
	for i := range 10 {
		r.call("registry", "register", "web", fmt.Sprint("dead", i), 1, 10)
		r.clock += 250
	}
	for range 12 {
		r.mustExec(`assert(registry:renew("web", "alive", 10))`)
		r.clock += 2500
	}
	r.expect("after three ttls", r.read(), "1")
}

// One call may renew many instances, as an agent does for its host.
func TestRegistryRenewsManyInOneCall(t *testing.T) {
	r := libraryRig(t, "registry", `for i = 1, 85 do registry:register("web", "w" .. i, 1, 600) end`, "")
	r.mustDeploy("agent.lua", `local A = object "agent"
function A.replicated:renew() for i = 1, 85 do registry:renew("web", "w" .. i, 600) end end`)
	if steps := r.steps("agent", "renew"); steps > 10_000 {
		t.Errorf("85 renewals took %d instructions; the default budget should fit 8,500", steps)
	}
}

// An outage has just made all of an agent's instances overdue. Its next call must not pass the same ones for each renewal.
func TestRegistryRenewsManyAfterAShortOutage(t *testing.T) {
	r := libraryRig(t, "registry", `for i = 100, 299 do registry:register("web", "w" .. i, 1, 10) end`, "")
	r.mustDeploy("agent.lua", `local A = object "agent"
function A.replicated:renew() for i = 100, 299 do assert(registry:renew("web", "w" .. i, 10)) end end`)
	usual := r.steps("agent", "renew")
	r.clock += 11_000
	if steps := r.steps("agent", "renew"); steps > 2*usual {
		t.Errorf("after the outage the renewals took %d instructions, against %d before", steps, usual)
	}
}
