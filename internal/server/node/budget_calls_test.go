package node

import (
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// An upgrade keeps a call_bytes above the maximum, which can kill a node even if the sum of its limits fits.
func TestHighCallBytesCausesAWarning(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		const memory = 240 << 20
		for callBytes, want := range map[float64]bool{memory / 16: false, memory/16 + 1: true} {
			cfg := Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: memory, machineVersion: 15}
			n := startNode(t, cfg)
			awaitQuota(t, n)
			cl := dial(t, n)
			mustSucceed(t, cl.SetSetting(t.Context(), "call_bytes", callBytes))
			cl.Close()
			stop(t, n)

			cfg.machineVersion = 0
			cl = dial(t, startNode(t, cfg))
			time.Sleep(6 * time.Second)
			status, err := cl.NodeStatus(t.Context())
			mustSucceed(t, err)
			if status.Overcommitted != want {
				t.Errorf("with %.0f bytes, the node is overcommitted: %t", callBytes, status.Overcommitted)
			}
		}
	})
}
