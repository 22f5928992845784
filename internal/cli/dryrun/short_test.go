package dryrun

import (
	"context"
	"math"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/server/heap"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// A tightHeap has room for calls, but none to spare.
type tightHeap struct{}

func (tightHeap) Overrun() bool                           { return false }
func (tightHeap) AwaitRoom()                              {}
func (tightHeap) Crowded() bool                           { return false }
func (tightHeap) HasSpare() bool                          { return false }
func (tightHeap) HasSpareForCopies() bool                 { return true }
func (tightHeap) Run(context.Context, heap.State)         {}
func (tightHeap) Pressure() (heap.Pressure, int64, int64) { return 0, 1, 100 }

// If the node has no memory for a dry run, the command tries the deploy on a copy.
func TestDryRunMovesToACopy(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes := cluster.Start(t, 1, func(_ int, cfg *node.Config) { cfg.Heap = tightHeap{} })
		nodes.AwaitHealthy()
		c := nodes.Dial(client.Config{})
		cluster.Deploy(t, c, "sum.lua", `object "sum"`)
		large := []command.Script{{Name: "sum.lua", Source: `local S = object("sum", {version = 2})
function S:migrate() for i = 1, 60000 do self.n = i end end`}}
		run := func(free int64) (string, error) {
			report, err := Run(t.Context(), c, large, Options{FreeMemory: func() int64 { return free }})
			return strings.Join(report, "\n"), err
		}
		if report, err := run(math.MaxInt64); err != nil || !strings.Contains(report, "60000") {
			t.Errorf("got %q and %v, want a preview of sum.n", report, err)
		}
		if _, err := run(1); err == nil || !strings.Contains(err.Error(), command.NoMemoryForTrial) {
			t.Errorf("without memory on this host either: got %v, want the node's refusal", err)
		}
		report, err := Run(t.Context(), c, large, Options{FreeMemory: func() int64 { return 1 }, Unasked: true})
		if err != nil || len(report) != 1 || !strings.HasPrefix(report[0], Untried) {
			t.Errorf("if nobody has asked for the dry run: got %q and %v, want only a line that begins with %q", report, err, Untried)
		}
	})
}

// A rollback is for emergencies, such as a lack of memory. So it doesn't depend on its dry run.
func TestRollbackWithoutMemoryForItsDryRun(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes := cluster.Start(t, 1, func(_ int, cfg *node.Config) { cfg.Heap = tightHeap{} })
		nodes.AwaitHealthy()
		c := nodes.Dial(client.Config{})
		ctx := t.Context()
		const good = `local S = object "sum"
function S:init() self.rows = {} for i = 1, 40000 do self.rows[i] = {n = i} end end`
		cluster.Deploy(t, c, "sum.lua", good)
		cluster.Deploy(t, c, "sum.lua", `local S = object "sum" function S:init() self.rows = {} end`)
		deployed, err := c.Describe(ctx)
		if err != nil {
			t.Fatal(err)
		}
		rollback, err := deploy.Previous(ctx, c, &deployed, []string{"sum.lua"})
		if err != nil {
			t.Fatal(err)
		}
		rollingBack := deploy.RollingBack{Client: c, Read: &deployed, DryRun: true}
		if _, err := deploy.Run(ctx, rollingBack, rollback.Scripts); !command.IsNoMemoryForTrial(err) {
			t.Fatalf("the dry run: got %v, want the node's refusal", err)
		}
		rollingBack.DryRun = false
		if err := rollback.Try(ctx, rollingBack, diag.Policy{}); err != nil {
			t.Fatal(err)
		}
		if _, err := deploy.Run(ctx, rollingBack, rollback.Scripts); err != nil {
			t.Error(err)
		}
	})
}
