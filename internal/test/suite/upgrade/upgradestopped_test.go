package upgrade

import (
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/luafsm"
)

// Three nodes of an earlier release are stopped, and then all started with this build, as UPGRADING.md
// says. One of them lacks the last calls, and the others have some only in their logs. The data, the key,
// a login and a lock must survive, and the built-in objects must then accept their current scripts.
func TestUpgradeStoppedClusterOfRelease(t *testing.T) {
	for _, released := range nodetest.ReleasedBinaries(t) {
		t.Run(filepath.Base(filepath.Dir(released)), func(t *testing.T) { upgradeStoppedCluster(t, released) })
	}
}

func upgradeStoppedCluster(t *testing.T, released string) {
	c := nodetest.NewCluster(t, 3)
	c.CLI, c.Key = released, filepath.Join(c.Dir, "cluster.key")
	c.Env = []string{"SYNCSH_CONNECT=" + c.Connect()}
	c.Syncsh("keygen", c.Key)
	for _, p := range c.Nodes {
		p.Binary = released
		p.Args = append(p.Args, "--key-file", c.Key)
	}
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1")
	c.Syncsh("deploy", "counter", "kv", "lock", "queue")
	login := c.Syncsh("user", "add", "anna", "call:counter")
	c.Syncsh("eval", `for _ = 1, 100 do counter:inc() end
kv:set("city", {name = "Zürich", zips = {8001, 8002}})
queue:put("first")
assert(lock:try_acquire("door", "anna", 3600))`)
	c.Syncsh("snapshot", "-c", c.Nodes[0].Addr)
	c.Nodes[2].Stop(t)
	c.Syncsh("eval", "--timeout", "60s", `for _ = 1, 20 do counter:inc() end queue:put("second")`)
	c.Nodes[1].Stop(t)
	c.Nodes[0].Stop(t)

	c.CLI = ""
	for _, p := range c.Nodes {
		p.Binary = nodetest.Binary
	}
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1")
	c.Await("the new machine version", func() bool { return c.AwaitHealthy(3).Machine == luafsm.MachineVersion })

	const unchanged = `assert(counter:get() == 120 and kv:get("city").name == "Zürich" and kv:get("city").zips[2] == 8002)
assert(not lock:try_acquire("door", "bob", 1))`
	c.Syncsh("eval", unchanged+` assert(queue:get() == "first")`)
	c.Syncsh("deploy", "counter", "kv", "lock", "queue")
	c.Syncsh("eval", unchanged+` assert(queue:get() == "second")`)

	anna := *c
	anna.Key, anna.Env = "", []string{"SYNCSH_CONNECT=" + login}
	if got := anna.Syncsh("call", "counter", "inc"); got != "121" {
		t.Errorf("with the release's login, the counter returned %q, want 121", got)
	}
	c.AwaitEqual(3)
}
