package node_test

import (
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
			setting  string
			value    float64
			warnings int64
		}{{"call_bytes", 256 << 20, 1}, {"call_bytes", 64 << 20, 0}, {"state_bytes", 512 << 20, 0}} {
			if err := admin.SetSetting(t.Context(), step.setting, step.value); err != nil {
				t.Fatal(err)
			}
			expect("setting "+step.setting, step.warnings)
			c.Restart(0)
			expect("replaying that setting", step.warnings)
		}

		cluster.StartNode(t, node.Config{Name: "small", Addr: memnet.Addrs(t, 1)[0], Join: c.Addrs, Observer: true, Memory: 256 << 20, Logger: logger})
		expect("the start of an observer with less memory", 1)
	})
}
