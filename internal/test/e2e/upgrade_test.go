package e2e

import (
	"context"
	"encoding/json"
	"fmt"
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

// eachRelease runs a test once with the binary of each past release. `make upgrade` builds the
// binaries into the directory $RELEASES, and names each after its commit.
func eachRelease(t *testing.T, test func(t *testing.T, binary string)) {
	dir := os.Getenv("RELEASES")
	if dir == "" {
		t.Skip("needs the released binaries: make upgrade")
	}
	fixtures, _ := filepath.Glob("../release/testdata/*/trace")
	if len(fixtures) == 0 {
		t.Fatal("no releases")
	}
	for _, f := range fixtures {
		commit := filepath.Base(filepath.Dir(f))
		t.Run(commit, func(t *testing.T) { test(t, filepath.Join(dir, commit)) })
	}
}

// machineVersion returns the highest state machine version that a syncsh binary supports.
func machineVersion(t *testing.T, binary string) int {
	var version struct{ Machine int }
	out, err := exec.Command(binary, "version", "--json").Output()
	if err == nil {
		err = json.Unmarshal(out, &version)
	}
	if err != nil {
		t.Fatal(err)
	}
	return version.Machine
}

// startReleasedTally is like startTally, but uses the clients that a past release generated. Those
// clients have no class Tally, so the programs use the class Counter, which has the one method that
// they call.
func (c *cluster) startReleasedTally(commit string) []*program {
	dir := c.t.TempDir()
	for _, ext := range []string{".py", ".ts"} {
		copyFile(c.t, filepath.Join("../release/testdata", commit, "syncsh"+ext), filepath.Join(dir, "syncsh"+ext))
		source, err := os.ReadFile("testdata/clients/tally" + ext)
		if err == nil {
			source := strings.NewReplacer("Tally(cluster)", `Counter(cluster, "tally")`, "Tally", "Counter").Replace(string(source))
			err = os.WriteFile(filepath.Join(dir, "tally"+ext), []byte(source), 0o600)
		}
		if err != nil {
			c.t.Fatal(err)
		}
	}
	return c.startPrograms(dir, c.compileClients(dir, "tally"))
}

// TestUpgradeFromRelease starts a cluster with each past release, and upgrades it node by node
// while old and new clients make calls.
func TestUpgradeFromRelease(t *testing.T) { eachRelease(t, upgradeUnderLoad) }

func upgradeUnderLoad(t *testing.T, released string) {
	needClients(t)
	c := newCluster(t, 3, "--snapshot-entries", "2000")
	c.cli = released
	for _, p := range c.nodes {
		p.Binary = released
	}
	c.startAll()
	c.syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.connect())
	c.syncsh("deploy", "testdata/clients/tally.lua", "-c", c.connect())
	programs := c.startReleasedTally(filepath.Base(released))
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
		c.awaitTally(500)
		s := c.awaitHealthy(3)
		if old := len(c.nodes) - i; s.Machine != before || i > 0 && len(s.UpgradeHeldBy) != old {
			t.Errorf("with %d old nodes: machine version %d, held back by %v", old, s.Machine, s.UpgradeHeldBy)
		}
		// While the cluster has mixed versions, make calls first with an upgraded node as the
		// leader, and then with an old one.
		if i > 0 {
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

// Until a cluster from a past release has been upgraded, commands that need the new state machine
// version must say so, instead of showing the old state machine's error.
func TestNewFeaturesBeforeUpgradeFromRelease(t *testing.T) {
	eachRelease(t, refusesNewFeatures)
}

func refusesNewFeatures(t *testing.T, released string) {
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
	for version, commands := range map[int][][]string{
		2: {
			{"timers"}, {"timers", "retry", "all"}, {"settings", "autopilot", "0"}, {"settings", "autopilot"},
			{"deploy", steps}, {"deploy", "--dry-run", module},
		},
	} {
		if machineVersion(t, released) >= version {
			continue
		}
		for _, args := range commands {
			out, err := c.command(append(args, "-c", c.connect())...).CombinedOutput()
			if err == nil || !strings.Contains(string(out), fmt.Sprintf("machine version %d: upgrade ", version)) {
				t.Errorf("%v: %v: %s", args, err, out)
			}
		}
	}
}

// An upgraded node must become ready while other nodes still run the old release, because a rolling
// upgrade waits for that before it continues. This holds even at machine version 1, where the node
// can't deploy its startup files until the upgrade is complete.
func TestReadyBeforeUpgradeFromRelease(t *testing.T) {
	eachRelease(t, func(t *testing.T, released string) {
		c := newCluster(t, 2, "counter")
		c.nodes[1].Binary = released
		c.startAll()
		c.await("the new node to be ready", func() bool { return c.command("status", "--ready", "-c", c.nodes[0].addr).Run() == nil })
		c.syncsh("call", "counter", "inc", "-c", c.nodes[0].addr)
	})
}
