package main

import (
	"context"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// Long operations show a progress bar on a terminal, but not in output that is meant to be read by
// a program.
func TestProgressBars(t *testing.T) {
	effort.Long(t)
	data := t.TempDir()
	nodes := startInProcessNodes(t, 1, func(c *node.Config) { c.Data = filepath.Join(data, "n1") })
	cl := dialNode(t, nodes[0])
	if _, err := cl.Call(context.Background(), "kv", "set", "k", strings.Repeat("x", 100_000)); err != nil {
		t.Fatal(err)
	}
	var calls sync.WaitGroup
	for range 64 {
		calls.Go(func() {
			for range 100 {
				if _, err := cl.Call(context.Background(), "counter", "inc"); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	calls.Wait()
	addr, file := nodes[0].Addr(), filepath.Join(data, "b.snap")

	p, cmd := startREPL(t, "backup", "-c", addr, file)
	p.awaitText("backup  taking a snapshot")
	p.awaitText("backup  [########################]  100%  ")
	p.awaitText("b.snap: the state after index")
	p.awaitExit(cmd)
	p, cmd = startREPL(t, "bench", "-c", addr, "--clients", "1", "--pipeline", "1", "--duration", "1s")
	p.awaitText("bench  [")
	p.awaitText(" of 1 s  ")
	p.awaitText("calls/s")
	p.awaitExit(cmd)
	p, cmd = startREPL(t, "restore", file, "--data", filepath.Join(data, "r1"), "--name", "r1")
	p.awaitText("check  [########################]  100%  ")
	p.awaitText("restore  [########################]  100%  ")
	p.awaitText("/r1: the state after index")
	p.awaitExit(cmd)
	p, cmd = startREPL(t, "rehearse", filepath.Join(scriptsDir(t), "counter.lua"), "--data", filepath.Join(data, "n1"))
	p.awaitText("s  compare calls  ")
	p.awaitText("s  verify the replay  ")
	p.awaitText(": no differences")
	p.awaitExit(cmd)
	p, cmd = startREPL(t, "verify", file)
	p.awaitText("verify  [########################]  100%  ")
	p.awaitText("b.snap: ok\n")
	p.awaitExit(cmd)
	nodes[0].Kill()
	p, cmd = startREPL(t, "verify", filepath.Join(data, "n1"))
	p.awaitText("verify  [########################]  100%  ")
	p.awaitText("/n1: ok, ")
	p.awaitExit(cmd)
	p, cmd = startREPL(t, "recover", "--data", filepath.Join(data, "n1"), "--force-new-cluster", "--yes")
	p.awaitText("check  ")
	p.awaitText("recover  [")
	p.awaitText("new cluster ")
	p.awaitExit(cmd)

	p, cmd = startREPL(t, "restore", file, "--data", filepath.Join(data, "r2"), "--name", "r2", "--json")
	if all := p.awaitExit(cmd); !strings.HasPrefix(all, "{") || strings.Contains(all, "%") {
		t.Errorf("--json writes %q", all)
	}
	p, cmd = startREPL(t, "verify", file, "--json")
	if all := p.awaitExit(cmd); !strings.HasPrefix(all, "{") || strings.Contains(all, "%") {
		t.Errorf("--json writes %q", all)
	}
}
