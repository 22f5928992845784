package outage

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// leaseTTL outlasts an election, and a helper's reserve of a tenth is less than any delay below.
const leaseTTL = 12 * time.Second

// All clocks are right, and the links between the nodes are congested for over a minute, by more than the
// longest round trip that a node measures. In every other run a leader is elected meanwhile. Once the
// congestion has ended, a client takes a lock, and loses the leader. It must have given up before the
// next leader grants the lock again.
func TestCongestionShortensNoLease(t *testing.T) {
	effort.Long(t)
	for seed := range effort.EachSeed[int](t, 2, 4, 16) {
		memnet.Run(t, fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 0))
			delay := 3800*time.Millisecond - upTo(rng, time.Second) // 4 s of silence would close the connections
			l := layoutOf(seed / 2)
			l.configure = func(_ int, cfg *node.Config) { cfg.ElectionTimeout = 15 * time.Second }
			t.Log(l, "delay", delay)
			b := start(t, l)
			cluster.DeployBuiltins(t, b.ledger.client, "lock")
			b.ledger.startProbe(b.Dial(client.Config{}), 0, time.Second)
			first := b.Leader()

			relieve := b.add(&rule{lag: delay, selects: b.betweenNodes})
			time.Sleep(30 * time.Second)
			if seed%2 == 1 {
				successor := b.Nodes[(first+1)%l.voters].ID().String()
				// The election outlasts the request's timeout, so its result is checked below.
				_ = b.dialOnly(b.Addrs[first]).TransferLeadership(t.Context(), successor)
			}
			time.Sleep(time.Minute)
			if moved := b.Leader() != first; moved != (seed%2 == 1) {
				t.Fatalf("the leader has changed during the congestion: %v", moved)
			}
			relieve()
			time.Sleep(2 * delay)
			b.expectOneHolder(b.Leader())
			b.ledger.check()
		})
	}
}

// expectOneHolder has a client take a lock at the leader, and kills that node.
func (b *testbed) expectOneHolder(leader int) {
	holder := b.dialOnly(b.Addrs[leader])
	rival := b.dialOnly(b.Addrs[(leader+1)%len(b.Addrs)])
	err := holder.Hold(b.t.Context(), "lock", "door", client.HoldOptions{TTL: leaseTTL}, func(held context.Context, _ int64) error {
		b.Nodes[leader].Kill()
		within(b.t, 4*leaseTTL, func() error {
			token, err := rival.Call(b.t.Context(), "lock", "try_acquire", "door", "rival", leaseTTL.Seconds())
			if err == nil && token[0] == nil {
				return fmt.Errorf("the lock is held by %v", token[1])
			}
			return err
		})
		if held.Err() == nil {
			b.t.Error("the lock has a second holder before the first has given up")
		}
		return nil
	})
	if !errors.Is(err, client.ErrLost) {
		b.t.Errorf("the holder got %v, want a lost lock", err)
	}
}
