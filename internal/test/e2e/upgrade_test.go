package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/luafsm"
)

// TestRollingUpgrade replaces the program node by node with one that speaks the next
// version of the protocol, and back, while calls go on: none fails.
func TestRollingUpgrade(t *testing.T) {
	dir := t.TempDir()
	next := filepath.Join(dir, "next")
	if err := nodetest.Build(next, "-ldflags", "-X github.com/syncsh/syncsh/internal/wire.ahead=x"); err != nil {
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

// TestUpgradeFromRelease upgrades a cluster of the released program node by node, under load
// from old and new clients of each kind. `make upgrade` builds that program and runs this.
func TestUpgradeFromRelease(t *testing.T) {
	released := os.Getenv("RELEASED_SYNCSH")
	if released == "" {
		t.Skip("needs the released program: make upgrade")
	}
	needClients(t)
	c := newCluster(t, 3, "--snapshot-entries", "2000")
	c.cli = released
	for _, p := range c.nodes {
		p.Binary = released
	}
	c.startAll()
	c.syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.connect())
	c.syncsh("deploy", "testdata/clients/tally.lua", "-c", c.connect())
	programs := c.startTally()
	c.cli = ""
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
		c.awaitTally(500)
		s := c.awaitHealthy(3)
		if old := len(c.nodes) - i; s.Machine != 1 || i > 0 && len(s.UpgradeHeldBy) != old {
			t.Errorf("with %d old nodes: machine version %d, held back by %v", old, s.Machine, s.UpgradeHeldBy)
		}
		if i > 0 { // a new leader with old followers, then the reverse
			for _, leader := range []*process{c.nodes[0], p} {
				if c.awaitHealthy(3).Leader != leader.Name {
					c.syncsh("transfer", leader.Name, "-c", c.connect())
				}
				c.awaitTally(500)
			}
		}
		p.Stop(t)
		p.Binary = binary
		p.start(t)
		c.syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.connect())
	}
	c.await("the new machine version", func() bool { return c.awaitHealthy(3).Machine == luafsm.MachineVersion })
	c.awaitTally(500)
	stop()
	c.endTally(programs, <-counts+<-counts)
	c.awaitEqual(3)
}

// TestNewFeaturesBeforeUpgradeFromRelease checks that commands which need the new machine
// version say so, instead of reporting what the old state machine makes of them.
func TestNewFeaturesBeforeUpgradeFromRelease(t *testing.T) {
	released := os.Getenv("RELEASED_SYNCSH")
	if released == "" {
		t.Skip("needs the released program: make upgrade")
	}
	c := newCluster(t, 1)
	c.nodes[0].Binary = released
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	dir := t.TempDir()
	steps, module := filepath.Join(dir, "steps.lua"), filepath.Join(dir, "module.lua")
	for file, source := range map[string]string{steps: `object("a", {stepwise = true})`, module: `local m = require("utf8") object "a"`} {
		if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range [][]string{
		{"timers"}, {"timers", "retry", "all"}, {"settings", "autopilot", "0"}, {"settings", "autopilot"},
		{"deploy", steps}, {"deploy", "--dry-run", module},
	} {
		out, err := c.command(append(args, "-c", c.connect())...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "machine version 2: upgrade every node") {
			t.Errorf("%v: %v: %s", args, err, out)
		}
	}
}
