package outage

import (
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// A cluster that is healthy has no election, alarm, warning or failed call, however it is used.
func TestHealthyClusterIsLeftAlone(t *testing.T) {
	effort.Long(t)
	effort.Rotate(t, 3)
	for _, c := range []struct {
		name   string
		layout layout
		use    func(*testbed)
	}{
		{name: "idle", layout: layout{voters: 3}, use: func(*testbed) {}},
		{name: "slow", layout: layout{voters: 3, latency: 5 * time.Millisecond, syncTime: 100 * time.Millisecond}, use: useSlowLinks},
		{name: "distant", layout: layout{voters: 5, key: true, latency: 125 * time.Millisecond}, use: useLossyLinks},
		{name: "busy", layout: layout{voters: 3, latency: time.Millisecond, syncTime: 50 * time.Millisecond}, use: useHeavily},
	} {
		memnet.Run(t, c.name, func(t *testing.T) {
			var warnings logBuffer
			c.layout.configure = func(_ int, cfg *node.Config) {
				cfg.SnapshotEntries = 5000
				cfg.SetSegmentBytes(0)
				cfg.Logger = slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
			}
			b := start(t, c.layout)
			logged := len(warnings.String())
			c.use(b)
			b.expectCalm(effort.Pick(time.Minute, 3*time.Minute, 10*time.Minute))
			if text := warnings.String()[logged:]; text != "" {
				t.Errorf("the nodes have warned:\n%s", text)
			}
		})
	}
}

// useSlowLinks makes calls that take longer to replicate than a connection may be silent.
func useSlowLinks(b *testbed) {
	const rate = 20_000
	b.net.LimitRate(rate)
	b.ledger.startProbe(b.Dial(client.Config{Timeout: 2 * time.Minute}), 6*rate, 30*time.Second)
	b.ledger.startProbe(b.Dial(client.Config{Timeout: time.Minute}), 0, 2*time.Second)
}

// useLossyLinks has a client at every node, while one packet in a thousand is lost.
func useLossyLinks(b *testbed) {
	rng := rand.New(rand.NewPCG(1, 1))
	b.drop(func(packet) bool { return rng.IntN(1000) == 0 })
	for _, addr := range b.Addrs {
		b.ledger.startProbe(b.dialOnly(addr), largeBytes, 5*time.Second)
	}
}

// useHeavily has clients at every node that never pause, so the leader's disk is always syncing.
func useHeavily(b *testbed) {
	for _, addr := range b.Addrs {
		c := b.dialOnly(addr)
		for range 2 {
			b.ledger.startProbe(c, 100, 0)
		}
	}
}

func (b *testbed) expectCalm(duration time.Duration) {
	term := b.AwaitHealthy().Term
	c := b.Dial(client.Config{})
	for began := time.Now(); time.Since(began) < duration; {
		time.Sleep(10 * time.Second)
		s, err := c.Status(b.t.Context())
		if err != nil {
			b.t.Fatal(err)
		}
		if !s.Healthy || s.Term != term {
			b.t.Fatalf("after %v the term has gone from %d to %d, and the cluster is %s: %s", time.Since(began), term, s.Term, s.Health, s.Why)
		}
		for _, n := range s.Nodes {
			if len(n.Alarms) > 0 {
				b.t.Fatalf("after %v, %s has the alarms %v", time.Since(began), n.Name, n.Alarms)
			}
		}
	}
	if err := b.ledger.callAndRead(c, ""); err != nil {
		b.t.Error(err)
	}
	b.ledger.check()
	if failures := b.ledger.failures; len(failures) > 0 {
		b.t.Errorf("%d requests failed, the first with: %v", len(failures), failures[0])
	}
}
