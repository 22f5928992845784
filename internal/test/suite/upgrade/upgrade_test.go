package upgrade

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/luafsm"
)

// TestRollingUpgrade upgrades the nodes one by one to a binary with the next
// protocol version, and downgrades them again, while calls continue. No call may
// fail.
func TestRollingUpgrade(t *testing.T) {
	dir := t.TempDir()
	next := filepath.Join(dir, "next")
	if err := nodetest.Build(next, "-ldflags", "-w -X github.com/syncsh/syncsh/internal/wire.ahead=x"); err != nil {
		t.Fatal(err)
	}
	c := nodetest.NewCluster(t, 3)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.Connect())
	c.Syncsh("deploy", "counter", "-c", c.Connect())
	var addrs []string
	for _, p := range c.Nodes {
		addrs = append(addrs, p.Addr)
	}
	cl, err := client.Dial(t.Context(), client.Config{Addrs: addrs, Timeout: wiretest.Patience})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, stop := context.WithCancel(t.Context())
	calls, failed := 0, make(chan error, 1)
	go func() {
		defer close(failed)
		for ctx.Err() == nil {
			if _, err := cl.Call(context.Background(), "counter", "inc"); err != nil {
				failed <- err
				return
			}
			calls++
			time.Sleep(time.Millisecond)
		}
	}()
	for _, program := range []string{next, nodetest.Binary} {
		for _, p := range c.Nodes {
			p.Stop(t)
			p.Binary = program
			p.MustStart(t)
			c.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.Connect())
		}
	}
	stop()
	if err := <-failed; err != nil {
		t.Error(err)
	}
	if v, err := cl.Query(t.Context(), "counter", "get"); err != nil || v[0] != int64(calls) {
		t.Errorf("%v %v after %d calls", v, err, calls)
	}
}

// TestUpgradeFromRelease starts a cluster with the last release, and upgrades it node by node
// while old and new clients make calls.
func TestUpgradeFromRelease(t *testing.T) {
	released := nodetest.LastRelease(t)
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 3, "--snapshot-entries", "2000")
	c.CLI = released
	for _, p := range c.Nodes {
		p.Binary = released
	}
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.Connect())
	c.Syncsh("deploy", "../testdata/clients/tally.lua", "-c", c.Connect())
	programs := startReleasedTally(c, released)
	c.CLI = ""
	before := machineVersion(t, released)
	programs = append(programs, clienttest.StartTally(c)...)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	counts := make(chan int)
	for _, program := range []string{released, nodetest.Binary} {
		go func() {
			n := 0
			for ; ctx.Err() == nil; n += 50 {
				if out, err := exec.Command(program, "eval", "for _ = 1, 50 do tally:inc() end", "--timeout", "60s", "-c", c.Connect()).CombinedOutput(); err != nil {
					t.Errorf("%s: %v: %s", program, err, out)
					break
				}
			}
			counts <- n
		}()
	}

	for i, p := range c.Nodes {
		clienttest.AwaitTallyIncrease(c, 500)
		s := c.AwaitHealthy(3)
		heldBack := i > 0 && before < luafsm.MachineVersion
		if old := len(c.Nodes) - i; s.Machine != before || (heldBack && len(s.UpgradeHeldBy) != old) {
			t.Errorf("with %d old nodes: machine version %d, held back by %v", old, s.Machine, s.UpgradeHeldBy)
		}
		// While the cluster has mixed versions, make calls first with an upgraded node as the
		// leader, and then with an old one.
		if i > 0 {
			for _, leader := range []*nodetest.Member{c.Nodes[0], p} {
				if c.AwaitHealthy(3).Leader != leader.Name {
					c.Syncsh("transfer", leader.Name, "-c", c.Connect())
				}
				clienttest.AwaitTallyIncrease(c, 500)
			}
		}
		p.Stop(t)
		p.Binary = nodetest.Binary
		p.MustStart(t)
		c.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.Connect())
	}
	c.Await("the new machine version", func() bool { return c.AwaitHealthy(3).Machine == luafsm.MachineVersion })
	clienttest.AwaitTallyIncrease(c, 500)
	stop()
	clienttest.StopAndCheckTally(c, programs, <-counts+<-counts)
	c.AwaitEqual(3)
}

// A rolling upgrade waits for each upgraded node to become ready before it continues. An upgraded
// node must therefore become ready while the other nodes still run the last release, even if it
// has to postpone deploying the scripts named on its command line.
func TestReadyBeforeUpgradeFromRelease(t *testing.T) {
	released := nodetest.LastRelease(t)
	c := nodetest.NewCluster(t, 2, "counter")
	c.Nodes[1].Binary = released
	c.StartAll()
	c.Await("the new node to be ready", func() bool { return c.Command("status", "--ready", "-c", c.Nodes[0].Addr).Run() == nil })
	c.Syncsh("call", "counter", "inc", "-c", c.Nodes[0].Addr)
}
