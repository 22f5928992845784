package client_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

const crewRoundTrip = 20 * time.Millisecond

// startCrew starts an idle consumer whose jobs take the given time. It returns another client, and
// the number of jobs that have begun.
func startCrew(t *testing.T, concurrency int, each time.Duration) (*client.Client, *atomic.Int64) {
	nodes := cluster.Start(t, 1, nil)
	c := nodes.Dial(client.Config{})
	cluster.DeployBuiltins(t, c, "queue")
	memnet.Of(t).Delay(func(memnet.Packet) time.Duration { return crewRoundTrip / 2 })
	begun := new(atomic.Int64)
	go nodes.Dial(client.Config{}).Consume(t.Context(), "queue", client.ConsumeOptions{Concurrency: concurrency}, func(context.Context, client.Job) error {
		begun.Add(1)
		time.Sleep(each)
		return nil
	})
	time.Sleep(time.Second)
	return c, begun
}

func putJobs(t *testing.T, c *client.Client, n int) {
	_, err := c.ExecLua(t.Context(), fmt.Sprintf("for i = 1, %d do queue:put(i) end", n))
	check(err)
}

func TestConsumerWaitsOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, begun := startCrew(t, 1100, time.Second)
		putJobs(t, c, 100)
		time.Sleep(3 * time.Second)
		before, err := c.NodeStatus(t.Context())
		check(err)
		putJobs(t, c, 1)
		time.Sleep(3 * time.Second)
		after, err := c.NodeStatus(t.Context())
		check(err)
		if entries := after.Applied - before.Applied; entries > 10 || begun.Load() != 101 {
			t.Errorf("%d of 101 jobs ran, and the last took %d log entries, want 10 at most", begun.Load(), entries)
		}
		if listed, _ := c.Get(t.Context(), "queue", "idle_count"); listed != int64(1) {
			t.Errorf("the consumer is listed %v times, want once", listed)
		}
		if dialed := memnet.Of(t).Dialed(); dialed > 10 {
			t.Errorf("%d connections were opened, want 10 at most", dialed)
		}
	})
}

func TestBurstFillsAllSlots(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, begun := startCrew(t, 100, time.Second)
		putJobs(t, c, 150)
		time.Sleep(8 * crewRoundTrip)
		if got := begun.Load(); got != 100 {
			t.Errorf("%d jobs have begun after 8 round trips, want 100", got)
		}
		time.Sleep(3 * time.Second)
	})
}

// Each slot takes two round trips for a job, and never waits for another slot.
func TestBusySlotsTakeJobsInParallel(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, begun := startCrew(t, 50, 0)
		putJobs(t, c, 1000)
		time.Sleep(10 * crewRoundTrip)
		before := begun.Load()
		time.Sleep(21 * crewRoundTrip)
		if got := begun.Load() - before; got < 500 {
			t.Errorf("50 slots ran %d jobs in 21 round trips, want 500 at least", got)
		}
		time.Sleep(time.Second)
	})
}
