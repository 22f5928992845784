package node

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
)

// replayScript is a script whose results depend on more than its state and arguments: it uses
// random numbers, the clock, the caller's name, the log index, timers and events. A replay must
// reproduce all of those.
const replayScript = `local Lively = object "lively"
function Lively:init() self.sum, self.rung, self.at = 0, 0, {} end
function Lively.replicated:step(name)
  self.sum = self.sum + random(1000) + random()
  self.at[name] = now()
  self.who = caller()
  if random(10) == 1 then after(0.01, "ring", name) end
  if random(20) == 1 then error("no " .. index()) end
  emit("step", name, self.sum)
  return self.sum
end
function Lively.replicated:ring(name)
  self.rung = self.rung + 1
  self.at[name] = nil
end
`

// Three nodes report digests (hashes) of their state while under load. Replaying each node's data
// directory up to the same log indexes must give the same digests.
func TestReplayMatchesDigests(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		ctx := context.Background()
		data := make([]string, 3)
		nodes, addrs := startThree(t, func(i int, cfg *Config) {
			cfg.SnapshotEntries, cfg.segmentBytes, cfg.History, data[i] = 300, 64<<10, persist.History{Bytes: 1 << 30}, cfg.Data
		})
		cl, err := client.Dial(ctx, client.Config{Addrs: addrs, Timeout: patience, Dial: memnet.Dialer(t)})
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		deployNamed(t, cl, "lively.lua", replayScript)
		digests, direct := make([]map[uint64]string, 3), make([]*client.Client, 3)
		for i, n := range nodes {
			digests[i], direct[i] = map[uint64]string{}, dial(t, n)
			defer direct[i].Close()
		}
		collectDigests := func() {
			for i := range nodes {
				if s, err := direct[i].NodeStatus(ctx); err == nil && s.DigestIndex > 0 {
					digests[i][s.DigestIndex] = s.Digest
				}
			}
		}
		var calls sync.WaitGroup
		for worker := range 8 {
			calls.Go(func() {
				for i := range 400 {
					// Collect the digests every few calls, not on a timer. With a timer, a slow host
					// would collect more digests, and take even longer to verify them.
					if worker == 0 && i%20 == 0 {
						collectDigests()
					}
					_, err := cl.Call(ctx, "lively", "step", fmt.Sprint(worker, i%20))
					if err != nil && client.CodeOf(err) != client.CodeScript {
						t.Error(err)
						return
					}
				}
			})
		}
		calls.Wait()
		awaitStatus(t, cl, "equal nodes", converged(3))
		collectDigests()
		for i := range nodes {
			p, err := history.Open(data[i], nil)
			if err != nil {
				t.Fatal(err)
			}
			if len(digests[i]) < 3 {
				t.Errorf("n%d: only %d digests", i+1, len(digests[i]))
			}
			for index, want := range digests[i] {
				m, err := p.At(ctx, index)
				if err != nil {
					t.Fatalf("n%d at %d: %v", i+1, index, err)
				}
				if got := m.Digest().String(); got != want {
					t.Errorf("n%d at %d: played %s, the node had %s", i+1, index, got, want)
				}
			}
		}
	})
}

// A node keeps old log segments and snapshots as history. When the disk is full, the node must
// delete the oldest history to make room for the log, and not refuse any call while some history is
// left.
func TestFullDiskTakesFromHistory(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		disk := persist.NewMemFS()
		n := startNode(t, Config{
			Name: "solo", Single: true, Data: t.TempDir(), FS: disk,
			SnapshotEntries: 50, segmentBytes: 1 << 20, History: persist.History{Bytes: 1 << 30},
		})
		defer n.Kill()
		await(t, n)
		cl := dial(t, n)
		defer cl.Close()
		deployNamed(t, cl, "pad.lua", pad)
		// Make each call large, so that the log outgrows what the node retains for slow followers, and
		// old segments move into the history.
		text := strings.Repeat("x", 50<<10)
		const rounds = 600
		for i := range int64(2 * rounds) {
			if i == rounds {
				disk.SetSpace(0)
			}
			if calls, err := addOnce(t, cl, text, patience); err != nil || calls != i+1 {
				t.Fatalf("call %d gave %d: %v", i+1, calls, err)
			}
		}
		if why := diskFull(t, cl); why != "" {
			t.Errorf("the node says: %s", why)
		}
		p, err := history.Open(n.cfg.Data, disk)
		if err != nil {
			t.Fatal(err)
		}
		last, _ := p.Last()
		if first, _, err := p.First(); err != nil || first == 0 || first >= last {
			t.Errorf("the history goes from %d to %d: nothing was taken from it (%v)", first, last, err)
		}
		if _, err := p.At(context.Background(), last); err != nil {
			t.Error(err)
		}
	})
}
