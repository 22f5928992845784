package upgrade

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// A backup of the last release keeps its machine version when this build restores it. That release would fire the
// timer that the restore has held, so it must refuse the directory, and leave it fit for this build.
func TestLastReleaseRefusesAHold(t *testing.T) {
	released := nodetest.LastRelease(t)
	if machineVersion(t, released) >= command.HoldsMachineVersion {
		t.Skip("the last release knows the holds of objects")
	}
	c := nodetest.NewCluster(t, 1)
	c.Env = []string{"SYNCSH_CONNECT=" + c.Connect()}
	node := c.Nodes[0]
	script, backup := filepath.Join(c.Dir, "ticker.lua"), filepath.Join(c.Dir, "ticker.snap")
	nodetest.WriteText(t, script, `local Ticker = object "ticker"
function Ticker:init() self.ticks = 0 end
function Ticker.replicated:tick() self.ticks = self.ticks + 1 after(0.001, "tick") end`)
	node.Binary = released
	node.MustStart(t)
	c.Syncsh("status", "--wait", "60s")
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
