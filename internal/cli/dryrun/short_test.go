package dryrun

import (
	"context"
	"math"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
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
	})
}
