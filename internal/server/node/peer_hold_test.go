package node

import (
	"crypto/rand"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/heap"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

// The nodes of these tests have little memory, so that a few megabytes reach the limits of the log.
const (
	holdingMemory = 64 << 20
	logShare      = holdingMemory / 100 * 9
	// promisedWrites is what docs/SCALING.md allows while a member joins or restarts.
	promisedWrites = logShare * 3 / 8
)

// fillRandomly sets values of the object "store" that don't compress. It begins with the same keys each time.
func fillRandomly(t *testing.T, cl *client.Client, bytes int) {
	t.Helper()
	value := make([]byte, 32<<10)
	for key := range bytes / len(value) {
		rand.Read(value)
		_, err := cl.Call(t.Context(), "store", "set", key, string(value))
		mustSucceed(t, err)
		time.Sleep(TickInterval) // lets each snapshot finish
	}
}

// A holdingCluster has a leader n1 with a fresh snapshot, a follower n2, and a member n3 that has just stopped.
type holdingCluster struct {
	t          *testing.T
	leader     *client.Client
	leaderLog  logLines
	leaderHeap fakeHeap
	third      Config
	thirdLog   logLines
}

func startHoldingCluster(t *testing.T) *holdingCluster {
	c := &holdingCluster{t: t}
	nodes, _ := startThree(t, func(i int, cfg *Config) {
		cfg.Memory = holdingMemory
		if i == 0 {
			cfg.Priority = 1
			cfg.Heap = &c.leaderHeap
			cfg.Logger = slog.New(slog.NewTextHandler(&c.leaderLog, nil))
		}
	})
	c.leader = dial(t, nodes[0])
	awaitStatus(t, c.leader, "n1 to lead", func(s *client.Status) bool { return s.Leader == "n1" })
	deployNamed(t, c.leader, "store.lua", store)
	fillRandomly(t, c.leader, logShare/2)
	c.snapshot()
	time.Sleep(time.Second)
	stop(t, nodes[2])
	c.third = nodes[2].cfg
	c.third.Logger = slog.New(slog.NewTextHandler(&c.thirdLog, nil))
	return c
}

func (c *holdingCluster) snapshot() {
	_, err := c.leader.Snapshot(c.t.Context())
	mustSucceed(c.t, err)
}

// replaceThird starts n3 without data. Each installation sends to the channel, and then waits to receive from it.
func (c *holdingCluster) replaceThird() (*Node, chan struct{}) {
	installing := make(chan struct{})
	c.third.Data = c.t.TempDir()
	c.third.onWork = func(w *replica.Work) {
		if w.Kind != replica.WorkInstall {
			return
		}
		select {
		case installing <- struct{}{}:
			select {
			case <-installing:
			case <-c.t.Context().Done():
			}
		case <-time.After(time.Second): // the test doesn't hold this one up
		}
	}
	return startNode(c.t, c.third), installing
}

func (c *holdingCluster) wantTransfers(want int) {
	c.t.Helper()
	awaitStatus(c.t, c.leader, "three equal nodes", converged(3))
	if got := strings.Count(c.thirdLog.String(), "installed the leader's snapshot"); got != want {
		c.t.Errorf("n3 has needed %d transfers, want %d", got, want)
	}
}

func TestRestartedMemberContinuesFromTheLog(t *testing.T) {
	for name, story := range map[string]struct {
		snapshots int
		crowded   bool
		transfers int
	}{
		"two snapshots":   {snapshots: 2},
		"three snapshots": {snapshots: 3, transfers: 1},
		"short of memory": {snapshots: 1, crowded: true, transfers: 1},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			c := startHoldingCluster(t)
			time.Sleep(5 * time.Second)
			for range story.snapshots {
				fillRandomly(t, c.leader, promisedWrites/story.snapshots)
				c.snapshot()
			}
			c.leaderHeap.pressure.Store(int32(heap.Tight))
			c.leaderHeap.crowded.Store(story.crowded)
			time.Sleep(time.Second)
			startNode(t, c.third)
			c.wantTransfers(story.transfers)
		})
	}
}

// A member joins shortly before the leader's next snapshot, which then passes the transfer. The
// entries that are held for the member cause no further snapshot.
func TestJoinerNeedsOneTransfer(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startHoldingCluster(t)
		snapshots := func() int { return strings.Count(c.leaderLog.String(), "snapshot written") }
		before := snapshots()
		fillRandomly(t, c.leader, logShare*15/32)
		_, installing := c.replaceThird()
		<-installing
		fillRandomly(t, c.leader, promisedWrites)
		if got := snapshots() - before; got != 1 {
			t.Errorf("the leader has taken %d snapshots, want 1", got)
		}
		c.snapshot()
		installing <- struct{}{}
		c.wantTransfers(1)
	})
}

// If more is written than the leader can hold, its log stays within its share, and the joiner's
// alarm explains the wait. Writing less, as that advises, ends it.
func TestRepeatedTransfersAreExplained(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startHoldingCluster(t)
		joiner, installing := c.replaceThird()
		for range 2 {
			<-installing
			for range 10 {
				fillRandomly(t, c.leader, logShare/8)
				if s, err := c.leader.NodeStatus(t.Context()); err != nil || s.LogBytes > logShare {
					t.Fatalf("got the status %+v, %v; want a log of at most %d bytes", s, err, logShare)
				}
			}
			installing <- struct{}{}
		}
		<-installing
		time.Sleep(lagAlarmAfter)
		cl := dial(t, joiner)
		if s := awaitAlarm(t, cl, "apply_lag", true); !strings.Contains(s.Alarms[0].Text, "2 snapshots in a row") {
			t.Errorf("got the alarms %+v, want one that counts the snapshots", s.Alarms)
		}
		installing <- struct{}{}
		c.wantTransfers(3)
		awaitAlarm(t, cl, "apply_lag", false)
	})
}
