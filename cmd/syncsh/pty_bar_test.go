package main

import (
	"context"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/internal/server/node"
)

// Long operations show a progress bar on a terminal, but not in output that is meant to be read by
// a program.
func TestProgressBars(t *testing.T) {
	data := t.TempDir()
	nodes := nodesIn(t, 1, func(c *node.Config) { c.Data = filepath.Join(data, "n1") })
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

	p, cmd := sit(t, "backup", "-c", addr, file)
	p.sees("backup  taking a snapshot")
	p.sees("backup  [########################]  100%  ")
	p.sees("b.snap: the state after index")
	p.leaves(cmd)
	p, cmd = sit(t, "bench", "-c", addr, "--clients", "1", "--pipeline", "1", "--duration", "1s")
	p.sees("bench  [")
	p.sees(" of 1 s  ")
	p.sees("calls/s")
	p.leaves(cmd)
	p, cmd = sit(t, "restore", file, "--data", filepath.Join(data, "r1"), "--name", "r1")
	p.sees("check  [########################]  100%  ")
	p.sees("restore  [########################]  100%  ")
	p.sees("/r1: the state after index")
	p.leaves(cmd)
	p, cmd = sit(t, "rehearse", filepath.Join(scriptsDir(t), "counter.lua"), "--data", filepath.Join(data, "n1"))
	p.sees("replay  [###")
	p.sees(": no differences")
	p.leaves(cmd)
	p, cmd = sit(t, "verify", file)
	p.sees("verify  [########################]  100%  ")
	p.sees("b.snap: ok\n")
	p.leaves(cmd)
	nodes[0].Kill()
	p, cmd = sit(t, "verify", filepath.Join(data, "n1"))
	p.sees("verify  [########################]  100%  ")
	p.sees("/n1: ok, ")
	p.leaves(cmd)
	p, cmd = sit(t, "recover", "--data", filepath.Join(data, "n1"), "--force-new-cluster", "--yes")
	p.sees("check  ")
	p.sees("recover  [")
	p.sees("new cluster ")
	p.leaves(cmd)

	p, cmd = sit(t, "restore", file, "--data", filepath.Join(data, "r2"), "--name", "r2", "--json")
	if all := p.leaves(cmd); !strings.HasPrefix(all, "{") || strings.Contains(all, "%") {
		t.Errorf("--json writes %q", all)
	}
	p, cmd = sit(t, "verify", file, "--json")
	if all := p.leaves(cmd); !strings.HasPrefix(all, "{") || strings.Contains(all, "%") {
		t.Errorf("--json writes %q", all)
	}
}
