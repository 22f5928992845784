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
