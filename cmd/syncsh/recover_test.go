//go:build unix

package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// The plan of a recovery says if the directory is a poor choice.
func TestRecoverNotesTheRole(t *testing.T) {
	t.Parallel()
	c := newFaultCluster(t, 1, node.Config{})
	data := filepath.Join(c.dir, "o1")
	observer := cluster.Launch(t, node.Config{Name: "o1", Addr: "127.0.0.1:0", Data: data, Join: c.addrs, Observer: true})
	cluster.AwaitReady(t, observer)
	observer.Kill()
	c.nodes[0].Kill()
	for data, note := range map[string]string{data: "is not a voter", c.confs[0].Data: "is already the only voter"} {
		c.eventually(func() error { // a child process of another test may briefly hold the lock
			return checkRecoveryPlan(data, "note: this node "+note)
		})
	}
}

// A timer that falls due while the node is stopped is held only with --hold-timers, and then until it is retried.
func TestRecoverHoldsTimers(t *testing.T) {
	t.Parallel()
	dir, addr := t.TempDir(), wiretest.Addrs(t, 1)[0]
	data, script := filepath.Join(dir, "n1"), filepath.Join(dir, "ticker.lua")
	nodetest.WriteText(t, script, `local Ticker = object "ticker"
function Ticker:init() self.ticks = 0 end
function Ticker.replicated:tick() self.ticks = self.ticks + 1 after(0.1, "tick") end`)
	flags := []string{"--name", "n1", "--addr", addr, "--expect", "1", "--data", data, script}
	p := startNodeWith(t, nil, flags...)
	p.AwaitLine(t, "msg=ready")
	requireOutput(t, "", "call", "ticker", "tick", "-c", addr)
	p.Stop(t)
	time.Sleep(200 * time.Millisecond) // the next tick falls due

	recovery := []string{"recover", "--data", data, "--force-new-cluster", "--yes"}
	if out, err := exec.Command("syncsh", recovery...).CombinedOutput(); err != nil || strings.Contains(string(out), "holding") {
		t.Fatalf("a plain recovery gives %v and\n%s", err, out)
	}
	requireOutput(t, "holding 1 overdue timer", append(recovery, "--hold-timers")...)
	startNodeWith(t, nil, flags...).AwaitLine(t, "msg=ready")
	ticks := func() string { return nodetest.OutputIn(t, dir, "syncsh", "eval", "ticker.ticks", "-c", addr) }
	held := ticks()
	requireOutput(t, "its timers and rows are held", "timers", "-c", addr)
	if now := ticks(); now != held {
		t.Fatalf("the held timer has taken the ticks from %s to %s", held, now)
	}
	requireOutput(t, "", "timers", "retry", "all", "-c", addr)
	if !nodetest.PollUntil(patience, func() bool { return ticks() != held }) {
		t.Error("the timer does not fire after its retry")
	}
}

// checkRecoveryPlan looks for text in the plan of a recovery, which it does not confirm.
func checkRecoveryPlan(data, text string) error {
	out, err := exec.Command("syncsh", "recover", "--data", data, "--force-new-cluster").CombinedOutput()
	if !strings.Contains(string(out), text) {
		return fmt.Errorf("%v, and no %q in\n%s", err, text, out)
	}
	return nil
}
