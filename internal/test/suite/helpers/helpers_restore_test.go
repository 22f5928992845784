package helpers

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// This file has the part of TestHelpers' long mode that restores a backup.

// restoreUnderDrivers replaces the drivers' cluster by a restored backup, at the same addresses.
func (r *helperRun) restoreUnderDrivers() {
	stopTicks := nodetest.InBackground(r.T, r.runProbeLoop)
	r.awaitWorking("the start", recoveryTimeout)
	var before, restored int64
	r.readState(&before, "probe", "pair", "up")
	backup := filepath.Join(r.Dir, "backup.snap")
	r.Syncsh("backup", backup, "-c", r.Connect())
	time.Sleep(helperTTL / 2) // the drivers see a state that the backup lacks
	stopTicks()

	for _, p := range r.Nodes {
		p.Kill()
		r.must(os.RemoveAll(p.Data))
	}
	began := time.Now()
	first := r.Nodes[0]
	r.Syncsh("restore", backup, "--data", first.Data, "--name", first.Name, "--addr", r.proxyAddrs[0])
	r.StartAll()
	r.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", r.Connect())
	r.dialDirectly()
	r.readState(&restored, "probe", "pair", "up")
	if restored < before {
		r.T.Errorf("the backup has tick %d, but tick %d was acknowledged before it began", restored, before)
	}
	defer nodetest.InBackground(r.T, r.runProbeLoop)()
	r.awaitEnded(began)
}

// awaitEnded checks that everything that the drivers do fails after a restore that began at the given time.
func (r *helperRun) awaitEnded(began time.Time) {
	signs := r.expectSigns()
	nodetest.PollUntil(2*recoveryTimeout, func() bool {
		for _, x := range r.recordsSince(began) {
			maps.DeleteFunc(signs, func(a activity, _ sign) bool { return x.ends(a) })
		}
		return len(signs) == 0
	})
	for a := range signs {
		r.T.Errorf("restore: %s: its %s has not ended", a.driver, a.name)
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
		return r.kind == "refused" && strings.Contains(r.text, "belongs to")
	}
	return r.kind == "error" && r.subject == a.name
}
