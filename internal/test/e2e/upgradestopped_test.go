package e2e

import (
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/luafsm"
)

// Three nodes of an earlier release are stopped, and then all started with this build, as UPGRADING.md
// says. One of them lacks the last calls, and the others have some only in their logs. The data, the key,
// a login and a lock must survive, and the built-in objects must then accept their current scripts.
func TestUpgradeStoppedClusterOfRelease(t *testing.T) {
	for _, released := range releasedBinaries(t) {
		t.Run(filepath.Base(filepath.Dir(released)), func(t *testing.T) { upgradeStoppedCluster(t, released) })
	}
}

func upgradeStoppedCluster(t *testing.T, released string) {
	c := newCluster(t, 3)
	c.cli, c.key = released, filepath.Join(c.dir, "cluster.key")
	c.env = []string{"SYNCSH_CONNECT=" + c.connect()}
	c.syncsh("keygen", c.key)
	for _, p := range c.nodes {
		p.Binary = released
		p.Args = append(p.Args, "--key-file", c.key)
	}
	c.startAll()
	c.syncsh("status", "--wait", "60s", "--tolerates", "1")
	c.syncsh("deploy", "counter", "kv", "lock", "queue")
	login := c.syncsh("user", "add", "anna", "call:counter")
	c.syncsh("eval", `for _ = 1, 100 do counter:inc() end
kv:set("city", {name = "Zürich", zips = {8001, 8002}})
queue:put("first")
assert(lock:try_acquire("door", "anna", 3600))`)
	c.syncsh("snapshot", "-c", c.nodes[0].addr)
	c.nodes[2].Stop(t)
	c.syncsh("eval", "--timeout", "60s", `for _ = 1, 20 do counter:inc() end queue:put("second")`)
	c.nodes[1].Stop(t)
	c.nodes[0].Stop(t)

	c.cli = ""
	for _, p := range c.nodes {
		p.Binary = binary
	}
	c.startAll()
	c.syncsh("status", "--wait", "60s", "--tolerates", "1")
	c.await("the new machine version", func() bool { return c.awaitHealthy(3).Machine == luafsm.MachineVersion })

	const unchanged = `assert(counter:get() == 120 and kv:get("city").name == "Zürich" and kv:get("city").zips[2] == 8002)
assert(not lock:try_acquire("door", "bob", 1))`
	c.syncsh("eval", unchanged+` assert(queue:get() == "first")`)
	c.syncsh("deploy", "counter", "kv", "lock", "queue")
	c.syncsh("eval", unchanged+` assert(queue:get() == "second")`)

	anna := *c
	anna.key, anna.env = "", []string{"SYNCSH_CONNECT=" + login}
	if got := anna.syncsh("call", "counter", "inc"); got != "121" {
		t.Errorf("with the release's login, the counter returned %q, want 121", got)
	}
	c.awaitEqual(3)
}
