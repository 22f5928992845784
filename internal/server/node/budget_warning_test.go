package node_test

import (
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// limitWarnings counts the log lines about limits that exceed a node's memory.
type limitWarnings struct{ atomic.Int64 }

func (w *limitWarnings) Write(line []byte) (int, error) {
	w.Add(int64(strings.Count(string(line), "configured limits")))
	return len(line), nil
}

// The default quota follows the voters' memory, so lowering that is no reason for a warning, at the
// first start or when a later one replays the old quota. Limits that stay too high are one.
func TestOnlyLastingLimitsCauseAWarning(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		var warnings limitWarnings
		logger := slog.New(slog.NewTextHandler(&warnings, nil))
		c := cluster.Start(t, 3, func(_ int, cfg *node.Config) {
			cfg.Data = t.TempDir()
			cfg.Memory = 16 << 30
			cfg.Logger = logger
		})
		expect := func(after string, want int64) {
			t.Helper()
			c.AwaitHealthy()
			time.Sleep(6 * time.Second) // the leader may wait 5 s to propose the next quota
			if got := warnings.Swap(0); got != want {
				t.Errorf("after %s: got %d warnings, want %d", after, got, want)
			}
		}
		expect("the bootstrap", 0)

		c.Configs[0].Memory = 1 << 30
		c.Restart(0)
		expect("a restart with less memory", 0)

		admin := c.Dial(client.Config{})
		for _, step := range []struct {
			quota    float64
			warnings int64
		}{{2 << 30, 1}, {0, 0}} {
			if err := admin.SetSetting(t.Context(), "state_bytes", step.quota); err != nil {
				t.Fatal(err)
			}
			expect("setting the quota", step.warnings)
			c.Restart(0)
			expect("replaying that setting", step.warnings)
		}

		cluster.StartNode(t, node.Config{Name: "small", Addr: memnet.Addrs(t, 1)[0], Join: c.Addrs, Observer: true, Memory: 256 << 20, Logger: logger})
		expect("the start of an observer with less memory", 1)
	})
}

// A call_bytes above the advised maximum can kill a node even if the sum of its limits fits.
func TestHighCallBytesCausesAWarning(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		const memory = 240 << 20
		c := cluster.Start(t, 1, func(_ int, cfg *node.Config) {
			cfg.Data = t.TempDir()
			cfg.Memory = memory
		})
		admin := c.Dial(client.Config{})
		for callBytes, want := range map[float64]bool{memory / 16: false, memory/16 + 1: true} {
			err := errors.Join(
				admin.SetSetting(t.Context(), "state_bytes", memory/2), // raises the default of call_bytes, which is always allowed
				admin.SetSetting(t.Context(), "call_bytes", callBytes),
				admin.SetSetting(t.Context(), "state_bytes", 0))
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(6 * time.Second)
			status, err := admin.NodeStatus(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if status.Overcommitted != want {
				t.Errorf("with %.0f bytes, the node is overcommitted: %t", callBytes, status.Overcommitted)
			}
		}
	})
}
