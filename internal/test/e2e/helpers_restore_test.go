package e2e

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// This file has the part of TestHelpers' long mode that restores a backup.

// restoreUnderDrivers replaces the drivers' cluster by a restored backup, at the same addresses.
func (r *helperRun) restoreUnderDrivers() {
	stopTicks := inBackground(r.t, r.runProbeLoop)
	r.awaitWorking("the start", recoveryTimeout)
	var before, restored int64
	r.readState(&before, "probe", "pair", "up")
	backup := filepath.Join(r.dir, "backup.snap")
	r.syncsh("backup", backup, "-c", r.connect())
	time.Sleep(helperTTL / 2) // the drivers see a state that the backup lacks
	stopTicks()

	for _, p := range r.nodes {
		p.Kill()
		r.must(os.RemoveAll(p.data))
	}
	began := time.Now()
	first := r.nodes[0]
	r.syncsh("restore", backup, "--data", first.data, "--name", first.Name, "--addr", r.proxyAddrs[0])
	r.startAll()
	r.syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", r.connect())
	r.dialDirectly()
	r.readState(&restored, "probe", "pair", "up")
	if restored < before {
		r.t.Errorf("the backup has tick %d, but tick %d was acknowledged before it began", restored, before)
	}
	defer inBackground(r.t, r.runProbeLoop)()
	r.awaitWorkingOrEnded(began, restored)
}

// awaitWorkingOrEnded checks what the drivers notice of a restore that began at the given time, and
// went back to a tick. Python and TypeScript continue, apart from their subscriptions that depend
// on a position in the log. Those must fail, and so must everything in Go and Lua.
func (r *helperRun) awaitWorkingOrEnded(began time.Time, tick int64) {
	serving := time.Now()
	signs := r.expectSigns()
	mustEnd := func(a activity) bool {
		return usesGoClient(a.driver) || a.name == "events" || a.name == "mirror" || a.name == "live"
	}
	pollUntil(2*recoveryTimeout, func() bool {
		for _, x := range r.recordsSince(began) {
			maps.DeleteFunc(signs, func(a activity, s sign) bool {
				if mustEnd(a) {
					return x.ends(a)
				}
				return x.at.After(serving) && x.shows(a.driver, s, tick)
			})
		}
		return len(signs) == 0
	})
	for a := range signs {
		r.t.Errorf("restore: %s: its %s has neither continued nor ended as the manual says", a.driver, a.name)
	}
}

// ends reports whether r shows that an activity has failed for good. A Lua driver exits instead.
func (r record) ends(a activity) bool {
	switch {
	case r.driver != a.driver:
		return false
	case isLua(r.driver):
		return r.kind == "exit"
	case a.name == "write":
		return r.kind == "refused" && strings.Contains(r.text, "belongs to cluster")
	}
	return r.kind == "error" && r.subject == a.name
}
