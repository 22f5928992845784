package e2e

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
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
	c := newCluster(t, 3)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.connect())
	c.syncsh("deploy", "counter", "-c", c.connect())
	var addrs []string
	for _, p := range c.nodes {
		addrs = append(addrs, p.addr)
	}
	cl, err := client.Dial(t.Context(), client.Config{Addrs: addrs, Timeout: patience})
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
	for _, program := range []string{next, binary} {
		for _, p := range c.nodes {
			p.Stop(t)
			p.Binary = program
			p.start(t)
			c.syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.connect())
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
	released := lastRelease(t)
	needClients(t)
	c := newCluster(t, 3, "--snapshot-entries", "2000")
	c.cli = released
	for _, p := range c.nodes {
		p.Binary = released
	}
	c.startAll()
	c.syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.connect())
	c.syncsh("deploy", "testdata/clients/tally.lua", "-c", c.connect())
	programs := c.startReleasedTally(released)
	c.cli = ""
	before := machineVersion(t, released)
	programs = append(programs, c.startTally()...)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	counts := make(chan int)
	for _, program := range []string{released, binary} {
		go func() {
			n := 0
			for ; ctx.Err() == nil; n += 50 {
				if out, err := exec.Command(program, "eval", "for _ = 1, 50 do tally:inc() end", "--timeout", "60s", "-c", c.connect()).CombinedOutput(); err != nil {
					t.Errorf("%s: %v: %s", program, err, out)
					break
				}
			}
			counts <- n
		}()
	}

	for i, p := range c.nodes {
		c.awaitTallyIncrease(500)
		s := c.awaitHealthy(3)
		heldBack := i > 0 && before < luafsm.MachineVersion
		if old := len(c.nodes) - i; s.Machine != before || (heldBack && len(s.UpgradeHeldBy) != old) {
			t.Errorf("with %d old nodes: machine version %d, held back by %v", old, s.Machine, s.UpgradeHeldBy)
		}
		// While the cluster has mixed versions, make calls first with an upgraded node as the
		// leader, and then with an old one.
		if i > 0 {
			for _, leader := range []*process{c.nodes[0], p} {
				if c.awaitHealthy(3).Leader != leader.Name {
					c.syncsh("transfer", leader.Name, "-c", c.connect())
				}
				c.awaitTallyIncrease(500)
			}
		}
		p.Stop(t)
		p.Binary = binary
		p.start(t)
		c.syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.connect())
	}
	c.await("the new machine version", func() bool { return c.awaitHealthy(3).Machine == luafsm.MachineVersion })
	c.awaitTallyIncrease(500)
	stop()
	c.stopAndCheckTally(programs, <-counts+<-counts)
	c.awaitEqual(3)
}

// A rolling upgrade waits for each upgraded node to become ready before it continues. An upgraded
// node must therefore become ready while the other nodes still run the last release, even if it
// has to postpone deploying the scripts named on its command line.
func TestReadyBeforeUpgradeFromRelease(t *testing.T) {
	released := lastRelease(t)
	c := newCluster(t, 2, "counter")
	c.nodes[1].Binary = released
	c.startAll()
	c.await("the new node to be ready", func() bool { return c.command("status", "--ready", "-c", c.nodes[0].addr).Run() == nil })
	c.syncsh("call", "counter", "inc", "-c", c.nodes[0].addr)
}
