//go:build linux

package chaos

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// variant is a cluster configuration. BenchmarkWAN runs every measurement on each
// variant.
type variant struct {
	name         string
	threeRegions bool // use threeRegionRoundTrips instead of one round-trip time for all links
	useKey       bool
	oldFollower  bool // one follower runs the older binary named by $WAN_OLD
}

// BenchmarkWAN measures a cluster of three nodes whose links have added delay and limited
// bandwidth. It fails if a measurement is outside its expected range. Run it with "make bench ONLY=wan", which
// passes -benchtime 1x.
func BenchmarkWAN(b *testing.B) {
	variants := []variant{{name: "equal"}, {name: "unequal", threeRegions: true}, {name: "key", useKey: true}}
	if os.Getenv("WAN_OLD") != "" {
		variants = append(variants, variant{name: "mixed", oldFollower: true})
	}
	for _, m := range []struct {
		name      string
		roundTrip time.Duration
		mbit      float64
		measure   func(*testing.B, *cluster)
	}{
		{"large-call", 80 * time.Millisecond, 100, benchLargeCall},
		{"burst-at-leader", 80 * time.Millisecond, 20, func(b *testing.B, c *cluster) { benchBurst(b, c, c.links.proxies[c.leader()].nodeAddr.String()) }},
		{"burst-at-follower", 80 * time.Millisecond, 20, func(b *testing.B, c *cluster) {
			benchBurst(b, c, c.links.proxies[c.farthestFollower()].nodeAddr.String())
		}},
		{"burst-from-afar", 80 * time.Millisecond, 20, func(b *testing.B, c *cluster) { benchBurst(b, c, c.links.proxies[c.leader()].addr.String()) }},
		{"follower-read", 300 * time.Millisecond, 100, benchFollowerRead},
		{"failover", 300 * time.Millisecond, 100, benchFailover},
		{"one-shot", 150 * time.Millisecond, 100, benchOneShotCall},
	} {
		for _, v := range variants {
			b.Run(m.name+"/"+v.name, func(b *testing.B) {
				m.measure(b, newWAN(b, v, m.roundTrip, m.mbit))
				b.ReportMetric(0, "ns/op")
			})
		}
	}
	for _, roundTrip := range []time.Duration{0, 500 * time.Millisecond} {
		b.Run("failover/"+roundTrip.String(), func(b *testing.B) {
			benchFailover(b, newWAN(b, variant{}, roundTrip, 0))
			b.ReportMetric(0, "ns/op")
		})
	}
}

// newWAN starts three nodes, deploys the objects, and makes the first node the
// leader.
func newWAN(t testing.TB, v variant, roundTrip time.Duration, mbit float64) *cluster {
	s := clusterConfig{roundTrips: []time.Duration{roundTrip}, clientRoundTrip: roundTrip, mbit: mbit, useKey: v.useKey}
	if v.threeRegions {
		s.roundTrips = threeRegionRoundTrips
	}
	if v.oldFollower {
		s.binaries = map[int]string{1: os.Getenv("WAN_OLD")}
	}
	c := newClusterWithConfig(t, s, 3, 1)
	c.awaitEqual()
	c.deploy()
	m := newNemesis(c)
	c.await("n1 to lead", func() bool {
		leader := c.leader()
		if leader > 0 {
			m.transfer(0)
		}
		return leader == 0
	})
	c.awaitEqual()
	return c
}

// farthestFollower returns the index of the follower with the longest round trip to the leader.
func (c *cluster) farthestFollower() int {
	leader := c.leader()
	a, b := (leader+1)%3, (leader+2)%3
	if g := c.links.geography; g.roundTrip(link{leader, a}) > g.roundTrip(link{leader, b}) {
		return a
	}
	return b
}

// dialDirect returns a client that connects directly to a node, with no simulated delay, as if it
// were in the same region.
func (c *cluster) dialDirect(node int, timeout time.Duration) *client.Client {
	cl := c.dialWithConfig(client.Config{Addrs: []string{c.links.proxies[node].nodeAddr.String()}, Timeout: timeout})
	c.t.Cleanup(func() { cl.Close() })
	return cl
}

// reportAndCheckMetric reports a benchmark metric, and fails the benchmark if the value is outside
// the range [low, high].
func reportAndCheckMetric(b *testing.B, unit string, value, low, high float64) {
	b.Helper()
	b.ReportMetric(value, unit)
	if value < low || value > high {
		b.Errorf("%.2f %s, want %v to %v", value, unit, low, high)
	}
}

// measureLargeCall makes one call of the given size while small calls run concurrently. The first
// result is the number of bytes sent between the nodes, divided by the minimum needed to copy the
// call to both followers. The others are the numbers of elections and of failed small calls.
func (c *cluster) measureLargeCall(size int, timeout time.Duration) (ratio float64, elections uint64, failed int) {
	before, leader := c.awaitEqual(), c.leader()
	large, small := c.dialDirect(leader, timeout), c.dialDirect(leader, timeout)
	sent := c.links.bytesSent()
	done := make(chan error, 1)
	go func() {
		_, err := large.Call(context.Background(), "kv", "set", "large", strings.Repeat("x", size))
		done <- err
	}()
	for len(done) == 0 {
		if _, err := small.Call(context.Background(), "kv", "set", "small", 1); err != nil {
			failed++
		}
	}
	if err := <-done; err != nil {
		c.t.Error(err)
	}
	after := c.awaitEqual()
	return float64(c.links.bytesSent()-sent) / float64(2*size), after.Term - before.Term, failed
}

func benchLargeCall(b *testing.B, c *cluster) {
	ratio, elections, failed := c.measureLargeCall(16e6, client.DefaultTimeout)
	reportAndCheckMetric(b, "sent/needed", ratio, 1, 1.2)
	reportAndCheckMetric(b, "elections", float64(elections), 0, 0)
	reportAndCheckMetric(b, "failed-calls", float64(failed), 0, 0)
}

// benchBurst overloads the simulated network by keeping 2,000 calls of 10 KB in flight to the node
// at addr. The responses are small, so nearly all traffic comes from the requests.
func benchBurst(b *testing.B, c *cluster, addr string) {
	const clients, callers, size, length = 2, 1000, 10_000, 20 * time.Second
	term, value := c.awaitEqual().Term, strings.Repeat("x", size)
	var stored, overloaded, failed atomic.Int64
	var all sync.WaitGroup
	end := time.Now().Add(length)
	for range clients {
		cl := c.dialWithConfig(client.Config{Addrs: []string{addr}})
		defer cl.Close()
		for i := range callers {
			all.Go(func() {
				for time.Now().Before(end) {
					switch _, err := cl.Call(context.Background(), "ledger", "add", fmt.Sprint(i), value); {
					case client.CodeOf(err) == client.CodeOverloaded:
						overloaded.Add(1)
					case err != nil && failed.Add(1) == 1:
						b.Log(err)
					case err == nil && time.Now().Before(end):
						stored.Add(1)
					}
				}
			})
		}
	}
	all.Wait()
	reportAndCheckMetric(b, "%link", 100*float64(stored.Load()*size*8)/length.Seconds()/(c.links.geography.mbit*1e6), 80, 100)
	reportAndCheckMetric(b, "failed-calls", float64(failed.Load()), 0, 0)
	reportAndCheckMetric(b, "elections", float64(c.awaitEqual().Term-term), 0, 0)
	b.ReportMetric(float64(overloaded.Load()), "overloaded")
}

// timeEach calls the function "run" the given number of times, and returns the durations of the
// calls, shortest first.
func timeEach(b *testing.B, runs int, run func() error) (took []time.Duration) {
	b.Helper()
	for range runs {
		began := time.Now()
		if err := run(); err != nil {
			b.Fatal(err)
		}
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	return took
}

func benchFollowerRead(b *testing.B, c *cluster) {
	follower := c.farthestFollower()
	cl := c.dialDirect(follower, 0)
	took := timeEach(b, 9, func() error {
		_, err := cl.Query(context.Background(), "kv", "get", "k")
		return err
	})
	reportAndCheckMetric(b, "round-trips", float64(took[4])/float64(c.links.geography.roundTrip(link{c.leader(), follower})), 1, 2.3)
}

// benchFailover kills the leader with SIGKILL, and measures the time until a client in a follower's
// region completes a call.
func benchFailover(b *testing.B, c *cluster) {
	var took []time.Duration
	for range 10 {
		c.await("a healthy cluster", func() bool { s := c.status(); return s != nil && s.Healthy })
		leader := c.leader()
		cl := c.dialDirect((leader+1)%3, patience)
		set := func() error {
			_, err := cl.Call(context.Background(), "kv", "set", "k", 1)
			return err
		}
		// These untimed calls open the client's session, and give the node that was restarted in
		// the previous round time to reconnect.
		timeEach(b, 3, set)
		time.Sleep(time.Second + 8*c.links.geography.clientRoundTrip)
		took = append(took, timeEach(b, 1, func() error {
			c.nodes[leader].Kill()
			return set()
		})...)
		cl.Close()
		c.nodes[leader].start()
	}
	slices.Sort(took)
	// The limits of 4 s and 10 s below are meant for a round-trip time of up to 300 ms. Scale them
	// up for slower links.
	slack := max(1, c.links.geography.clientRoundTrip.Seconds()/0.3)
	reportAndCheckMetric(b, "median-s", (took[4]+took[5]).Seconds()/2, 0, 4*slack)
	reportAndCheckMetric(b, "worst-s", took[9].Seconds(), 0, 10*slack)
}

// benchOneShotCall counts the network round trips that one "syncsh call" command needs to reach a
// distant leader and get its result. It uses the fastest of several runs, and subtracts the time
// for process startup.
func benchOneShotCall(b *testing.B, c *cluster) {
	args := c.withKey("call", "kv", "set", "k", "v", "-c", c.links.proxies[c.leader()].addr.String())
	took := timeEach(b, 9, func() error { return exec.Command(nodetest.Binary, args...).Run() })
	startup := timeEach(b, 9, func() error { return exec.Command(nodetest.Binary, "version").Run() })
	trips, maxTrips := float64(took[0]-startup[0])/float64(c.links.geography.clientRoundTrip), 5.0
	// If one node runs an older binary, the cluster may be limited to state machine version 1. In
	// that version, opening a client session requires a Raft commit, so allow one more round trip.
	if len(c.config.binaries) > 0 {
		maxTrips = 6
	}
	b.ReportMetric(trips, "exactly")
	// Round to whole round trips, because the remainder is processing time, such as an fsync.
	reportAndCheckMetric(b, "round-trips", math.Round(trips), 2, maxTrips)
}

// The link in this test is so slow that a large call takes longer than the base election timeout to
// cross it. That must cause neither an election nor a retransmission of the call. The test also
// checks that the nodes measure their round-trip times.
func TestSlowLink(t *testing.T) {
	t.Parallel()
	const roundTrip = 40 * time.Millisecond
	c := newWAN(t, variant{}, roundTrip, 20)
	for attempt := 1; ; attempt++ {
		ratio, elections, failed := c.measureLargeCall(3e6, patience)
		// A busy host can cause an election too, so try a few times before failing.
		if elections > 0 && attempt < 5 {
			continue
		}
		if ratio > 1.2 || elections > 0 || failed > 0 {
			t.Errorf("%.2f times the needed bytes, %d elections, %d failed calls", ratio, elections, failed)
		}
		break
	}
	for _, n := range c.awaitEqual().Nodes {
		if len(n.PeerRoundTripsMs) != 2 || n.ElectionTimeoutMs < 600+3*roundTrip.Milliseconds() {
			t.Errorf("%s: round trips %v, election timeout %d ms", n.Name, n.PeerRoundTripsMs, n.ElectionTimeoutMs)
		}
	}
}
