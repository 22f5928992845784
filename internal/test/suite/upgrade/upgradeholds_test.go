package upgrade

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/luafsm"
)

// A backup of the last release keeps its machine version when this build restores it. That release would fire the
// timer that the restore has held, so it must refuse the directory, and leave it fit for this build.
func TestLastReleaseRefusesAHold(t *testing.T) {
	c := startReleasedNode(t)
	node := c.Nodes[0]
	released := node.Binary
	script, backup := filepath.Join(c.Dir, "ticker.lua"), filepath.Join(c.Dir, "ticker.snap")
	nodetest.WriteText(t, script, `local Ticker = object "ticker"
function Ticker:init() self.ticks = 0 end
function Ticker.replicated:tick() self.ticks = self.ticks + 1 after(0.001, "tick") end`)
	c.Syncsh("deploy", script)
	c.Syncsh("call", "ticker", "tick")
	c.Syncsh("backup", backup)
	node.Stop(t)

	// The directory has the earlier machine version both times, since no node has run on it in between.
	restored := filepath.Join(c.Dir, "restored")
	start := []string{"node", "--name", node.Name, "--addr", node.Addr, "--data"}
	for data, hold := range map[string][]string{
		restored:  {"restore", backup, "--data", restored, "--name", node.Name, "--addr", node.Addr},
		node.Data: {"recover", "--data", node.Data, "--force-new-cluster", "--yes", "--hold-timers"},
	} {
		c.Syncsh(hold...)
		old := &nodetest.Process{Name: "released", Binary: released, Args: append(start, data)}
		nodetest.NoError(t, old.Start())
		old.AllowExit()
		if code := old.Wait(t); code == 0 || !strings.Contains(old.Log(), "too old for the cluster's machine version") {
			t.Fatalf("after %s, the last release exits with %d:\n%s", hold[0], code, old.Log())
		}

		node.Binary, node.Args = nodetest.Binary, append(start, data)
		node.MustStart(t)
		c.Syncsh("status", "--wait", "60s")
		held := c.Syncsh("eval", "ticker.ticks")
		if list := c.Syncsh("timers"); !strings.Contains(list, "its timers and rows are held") || c.Syncsh("eval", "ticker.ticks") != held {
			t.Errorf("after %s, the timer is not held:\n%s", hold[0], list)
		}
		c.Syncsh("timers", "retry", "all")
		c.Await("the timer to fire", func() bool { return c.Syncsh("eval", "ticker.ticks") != held })
		node.Stop(t)
	}
}

// A cluster that has yet to finish its upgrade holds nothing, so a load of overdue work needs the flag.
func TestLoadBeforeTheUpgradeFiresNothingUnasked(t *testing.T) {
	c := startReleasedNode(t)
	script := filepath.Join(c.Dir, "rent.lua")
	nodetest.WriteText(t, script, rent)
	c.Syncsh("deploy", script)
	load := []string{"load", c.Nodes[0].Data, "--at", c.Syncsh("call", "rent", "plan"), "rent", "--replace"}
	for _, flag := range []string{"--dry-run", "--dry-run=false"} {
		if got := run(c.Command(append(load, flag)...)); !got.failed || !strings.Contains(got.text, "or add --fire-overdue") {
			t.Errorf("with %s, got %+v, want a refusal", flag, got)
		}
	}
	c.Syncsh(append(load, "--fire-overdue")...)
	c.Await("the timer to fire", func() bool { return c.Syncsh("eval", "rent.charged") == "1" })
}

// A ledger that is held can't revise its payments, so its deploy names the hold instead of waiting.
func TestDeployOfAHeldLedgerOfRelease(t *testing.T) {
	c := startReleasedNode(t)
	c.Syncsh("deploy", filepath.Join(filepath.Dir(c.Nodes[0].Binary), "scripts/ledger.lua"))
	paid := c.Syncsh("exec", `ledger:configure({key_ttl = 1}) ledger:open("ann") ledger:deposit("ann", 5, "top-up") return index()`)
	c.Await("the key to expire", func() bool { return c.Syncsh("call", "ledger", "known", "top-up") == "false" })
	node, restored := c.Nodes[0], filepath.Join(c.Dir, "restored")
	node.Stop(t)
	c.Syncsh("restore", node.Data, "--at", paid, "--data", restored, "--name", node.Name, "--addr", node.Addr)
	node.Binary, node.Args = nodetest.Binary, []string{"node", "--name", node.Name, "--addr", node.Addr, "--data", restored}
	node.MustStart(t)
	c.Await("the upgrade", func() bool { s := c.Status(); return s != nil && s.Machine == luafsm.MachineVersion })

	hold := holdID(c, "ledger")
	if got := run(c.Command("deploy", "ledger")); !strings.Contains(got.text, "'syncsh timers retry "+hold+"'") {
		t.Errorf("the deploy printed:\n%s", got.text)
	}
	c.Syncsh("timers", "retry", hold)
	c.Syncsh("deploy", "ledger")
	c.Syncsh("sql", "select count(*) from ledger.payments")
}

// The new ledger has an index on its holds, so its deploy needs room in the quota.
func TestDeployOfALedgerAtAFullQuota(t *testing.T) {
	c := startReleasedNode(t)
	node := c.Nodes[0]
	c.Syncsh("deploy", filepath.Join(filepath.Dir(node.Binary), "scripts/ledger.lua"))
	c.Syncsh("exec", `ledger:open("ann") ledger:open("bob") ledger:deposit("ann", 500, "top-up")
for i = 1, 200 do ledger:hold("ann", "bob", 1, "room/" .. i, {timeout = 3600}) end`)
	used := c.AwaitHealthy(1).State.Bytes
	c.Syncsh("settings", "state_bytes", fmt.Sprint(used+used/32))
	node.Stop(t)
	node.Binary = nodetest.Binary
	node.MustStart(t)
	c.Await("the upgrade", func() bool { s := c.Status(); return s != nil && s.Machine == luafsm.MachineVersion })

	if got := run(c.Command("deploy", "ledger")); !got.failed || !strings.Contains(got.text, "state_bytes") {
		t.Errorf("got %+v, want a refusal that names the setting", got)
	}
	c.Syncsh("settings", "state_bytes", fmt.Sprint(2*used))
	c.Syncsh("deploy", "ledger")
	if got := c.Syncsh("call", "ledger", "available", "ann"); got != "300" {
		t.Errorf("Ann has %s available, want 300", got)
	}
}

// startReleasedNode starts a node of the last release, if that release lacks the holds of objects.
func startReleasedNode(t *testing.T) *nodetest.Cluster {
	released := nodetest.LastRelease(t)
	if machineVersion(t, released) >= command.HoldsMachineVersion {
		t.Skip("the last release knows the holds of objects")
	}
	c := nodetest.NewCluster(t, 1)
	c.Env = []string{"SYNCSH_CONNECT=" + c.Connect()}
	c.Nodes[0].Binary = released
	c.StartAll()
	c.Syncsh("status", "--wait", "60s")
	return c
}
