package outage

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// deployed is a cluster in one region. Its log segments have the usual size.
func deployed(electionTimeout time.Duration) layout {
	return layout{voters: 3, key: true, latency: 250 * time.Microsecond, syncTime: 2 * time.Millisecond, configure: func(_ int, cfg *node.Config) {
		cfg.ElectionTimeout = electionTimeout
		cfg.SnapshotEntries = 5000
		cfg.SetSegmentBytes(0)
	}}
}

// timeRequests starts a request at a fixed rate, whether or not the earlier ones have ended. It returns
// their latencies, sorted.
func timeRequests(t *testing.T, duration, every time.Duration, request func(i int) error) []time.Duration {
	took := make([]time.Duration, duration/every)
	var requests sync.WaitGroup
	for i := range took {
		requests.Go(func() {
			began := time.Now()
			if err := request(i); err != nil {
				t.Error(err)
			}
			took[i] = time.Since(began)
		})
		time.Sleep(every)
	}
	requests.Wait()
	slices.Sort(took)
	return took
}

// On every disk, one sync in a hundred takes 80 to 400 ms, as in a cloud. Reads at any node don't wait
// for those, and the leader stays.
func TestReadsPassSlowSyncs(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		b := start(t, deployed(0))
		term := b.AwaitHealthy().Term
		var readers []*client.Client
		for i, addr := range b.Addrs {
			b.disks[i].vary(uint64(i), func(rng *rand.Rand) time.Duration {
				if rng.IntN(100) > 0 {
					return 0
				}
				return 80*time.Millisecond + upTo(rng, 320*time.Millisecond)
			})
			b.ledger.startProbe(b.dialOnly(addr), 0, 30*time.Millisecond)
			readers = append(readers, b.dialOnly(addr))
		}
		took := timeRequests(t, effort.Pick(20*time.Second, 2*time.Minute, 2*time.Minute), 10*time.Millisecond, func(i int) error {
			return b.ledger.read(readers[i%len(readers)])
		})
		p99 := took[len(took)*99/100]
		t.Logf("reads: median %v, p99 %v, worst %v", took[len(took)/2], p99, took[len(took)-1])
		if p99 > 5*time.Millisecond {
			t.Errorf("the p99 of reads is %v, want at most 5 ms", p99)
		}
		if now := b.AwaitHealthy().Term; now != term {
			t.Errorf("the term has gone from %d to %d", term, now)
		}
		b.ledger.check()
	})
}

// The leader's disk dies, while its clients' reads keep asking for heartbeats. It falls silent within
// an election timeout or half a second, whichever is less, and the usual election follows.
func TestLeaderWithADeadDiskIsReplaced(t *testing.T) {
	effort.Long(t)
	const dead = 20 * time.Second
	for _, timeout := range []time.Duration{200 * time.Millisecond, 600 * time.Millisecond, 3 * time.Second} {
		for seed := range effort.EachSeed[int](t, 1, 1, 1) {
			memnet.Run(t, fmt.Sprint(timeout, "/", seed), func(t *testing.T) {
				b := start(t, deployed(timeout))
				leader := b.Leader()
				reader := b.dialOnly(b.Addrs[leader])
				other := b.dialOnly(b.Addrs[(leader+1)%3])
				reads := b.ledger.repeat("reader", 10*time.Millisecond, func() error { return b.ledger.read(reader) })
				time.Sleep(time.Second)

				repair := b.disks[leader].slowDown(dead)
				began := time.Now()
				if err := b.ledger.callAndRead(other, ""); err != nil { // the followers are a quorum
					t.Fatal(err)
				}
				repair()
				silentWithin := min(timeout, 500*time.Millisecond) + node.TickInterval
				for ; time.Since(began) <= serveWithin; time.Sleep(10 * time.Millisecond) {
					if s, err := other.NodeStatus(t.Context()); err == nil && s.Leader != "" && s.Leader != b.Nodes[leader].Name() {
						break
					}
				}
				took := time.Since(began)
				t.Log("replaced after", took)
				if took > serveWithin {
					t.Errorf("there is no other leader after %v", serveWithin)
				}
				if served := took - b.ledger.unserved(reads); served > silentWithin {
					t.Errorf("the old leader served reads for %v, want at most %v", served, silentWithin)
				}
				time.Sleep(dead)
				b.AwaitHealthy()
				b.ledger.check()
			})
		}
	}
}

// Each sync of one follower takes 0.7 to 1.5 s. No call waits longer than one of those, even there.
func TestCallsBesideASlowFollower(t *testing.T) {
	effort.Long(t)
	const syncMax = 1500 * time.Millisecond
	for seed := range effort.EachSeed[int](t, 1, 1, 1) {
		memnet.Run(t, fmt.Sprint(seed), func(t *testing.T) {
			b := start(t, deployed(0))
			slow := (b.Leader() + 1) % 3
			var callers []*client.Client
			for _, addr := range b.Addrs {
				callers = append(callers, b.dialOnly(addr))
			}
			callers = append(callers, b.Dial(client.Config{Addrs: rotated(b.Addrs, slow)}))
			b.disks[slow].vary(uint64(seed), func(rng *rand.Rand) time.Duration { return syncMax - upTo(rng, 800*time.Millisecond) })
			took := timeRequests(t, effort.Pick(30*time.Second, 2*time.Minute, 2*time.Minute), 25*time.Millisecond, func(i int) error {
				_, err := callers[i%len(callers)].Call(t.Context(), "ledger", "add", i)
				return err
			})
			worst := took[len(took)-1]
			t.Logf("calls: median %v, p99 %v, worst %v", took[len(took)/2], took[len(took)*99/100], worst)
			if worst > syncMax {
				t.Errorf("a call took %v, and no sync more than %v", worst, syncMax)
			}
		})
	}
}
