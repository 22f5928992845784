package backup_test

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/backuptest"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/internal/server/service"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
)

func init() {
	backup.HostOf = func(n *node.Node) backup.Host { return service.BackupHost{Node: n} }
}

// slowStore takes 30 ms for each upload and listing. While it is hung, those never end.
type slowStore struct {
	backup.Store
	hung *atomic.Bool
}

func (s slowStore) wait(ctx context.Context) error {
	if s.hung.Load() {
		<-ctx.Done()
	}
	time.Sleep(30 * time.Millisecond)
	return ctx.Err()
}

func (s slowStore) List(ctx context.Context) ([]backup.File, error) {
	if err := s.wait(ctx); err != nil {
		return nil, err
	}
	return s.Store.List(ctx)
}

func (s slowStore) Put(ctx context.Context, name string, content *io.SectionReader) error {
	if err := s.wait(ctx); err != nil {
		return err
	}
	return s.Store.Put(ctx, name, content)
}

func (s slowStore) Sub(name string) backup.Store { return slowStore{s.Store.Sub(name), s.hung} }

// shippingCluster is a real cluster in virtual time, whose nodes run their schedules.
type shippingCluster struct {
	*testing.T
	*cluster.Cluster
	client *client.Client
	store  backuptest.Memory
	hung   []atomic.Bool
	stop   []func() // ends a node's schedule
}

func startShippingCluster(t *testing.T, size int) *shippingCluster {
	c := &shippingCluster{T: t, store: backuptest.NewMemory(), hung: make([]atomic.Bool, size), stop: make([]func(), size)}
	c.Cluster = cluster.Start(t, size, func(_ int, cfg *node.Config) {
		cfg.Data, cfg.FS = t.TempDir(), persist.NewMemFS()
		cfg.History.Bytes = 1 << 30
		cfg.UploadsLog = true
		cfg.Memory = 128 << 20
		cfg.SetSegmentBytes(1 << 20)
	})
	c.AwaitHealthy()
	c.client = c.Dial(client.Config{})
	cluster.DeployBuiltins(t, c.client, "kv")
	return c
}

// schedule runs the schedules of the given nodes.
func (c *shippingCluster) schedule(delay time.Duration, nodes ...int) {
	for _, i := range nodes {
		ctx, cancel := context.WithCancel(c.Context())
		cfg := backup.Config{Store: slowStore{c.store, &c.hung[i]}, Every: time.Hour, Keep: backup.Keep{Newest: 2}, Delay: delay, Log: slog.New(slog.DiscardHandler)}
		var running sync.WaitGroup
		running.Go(func() { service.RunBackups(ctx, c.Nodes[i], cfg) })
		c.stop[i] = func() { cancel(); running.Wait() }
		c.Cleanup(c.stop[i])
	}
	time.Sleep(3 * time.Second)
}

// set makes a call, and returns its index.
func (c *shippingCluster) set(value string) uint64 {
	c.Helper()
	if _, err := c.client.Call(c.Context(), "kv", "set", "key", value); err != nil {
		c.Fatal(err)
	}
	var index uint64
	for _, n := range c.Nodes {
		index = max(index, n.ChangedAt())
	}
	return index
}

// expectRestorable checks that the first backup and the log lead to an index.
func (c *shippingCluster) expectRestorable(index uint64) {
	c.Helper()
	l, err := backuptest.List(c.Context(), c.store)
	if err != nil || l.Only() == nil {
		c.Fatalf("no archive: %v", err)
	}
	if spans := l.Only().Spans(); len(spans) != 1 || spans[0].To < index || len(l.Only().Backups) != 1 {
		c.Fatalf("the destination has %+v and %d backups, want one of each up to index %d", spans, len(l.Only().Backups), index)
	}
	if _, err := history.OpenArchive(l.Only()).At(c.Context(), index); err != nil {
		c.Fatal(err)
	}
}

// The leader's host vanishes with almost a second of calls, and breaks no connection.
func TestCallsOfALostLeaderArriveWithinTwoSeconds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startShippingCluster(t, 3)
		c.schedule(time.Second, 0, 1, 2)
		leader := c.Leader()
		c.set("uploaded at once")
		time.Sleep(100 * time.Millisecond)
		index := c.set("waits for the next piece")
		time.Sleep(850 * time.Millisecond)
		c.hung[leader].Store(true)
		memnet.Of(t).Drop(c.Host(leader).Touches)
		time.Sleep(600 * time.Millisecond) // too short for an election
		c.expectRestorable(index)

		c.client = c.Dial(client.Config{Addrs: []string{c.Addrs[(leader+1)%3]}})
		index = c.set("under the next leader")
		time.Sleep(1200 * time.Millisecond)
		c.expectRestorable(index)
	})
}

// While the leader uploads no log, as in an upgrade, one follower does, and then the next.
func TestFollowersStandInForTheLeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startShippingCluster(t, 3)
		leader := c.Leader()
		followers := slices.Delete([]int{0, 1, 2}, leader, leader+1)
		c.schedule(0, leader)
		c.set("before the first upgrade")
		c.schedule(time.Second, followers...)
		c.expectRestorable(c.Nodes[leader].ChangedAt())

		c.client = c.Dial(client.Config{Addrs: []string{c.Addrs[leader]}})
		c.Nodes[followers[0]].Kill()
		c.stop[followers[0]]()
		index := c.set("without the first follower")
		time.Sleep(2 * time.Second)
		c.expectRestorable(index)
	})
}

func TestHungDestinationSlowsNoCall(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		c := startShippingCluster(t, 1)
		c.schedule(time.Second, 0)
		c.hung[0].Store(true)
		began := time.Now()
		var index uint64
		for range 50 {
			index = c.set(strings.Repeat("x", 100_000))
		}
		if recent := c.Nodes[0].Recent(); time.Since(began) > time.Second || recent.BytesAfter(0) > recent.Limit() || recent.Limit() > 1<<20 {
			t.Errorf("the calls took %v, and the buffer has %d of %d bytes", time.Since(began), recent.BytesAfter(0), recent.Limit())
		}
		time.Sleep(17 * time.Second)
		status, err := c.client.NodeStatus(t.Context())
		if err != nil || status.Backup.Log.ExposureSeconds < 16 || !slices.ContainsFunc(status.Alarms, func(a client.Alarm) bool { return a.Name == "backup_behind" }) {
			t.Fatalf("%+v, %+v, %v", status.Backup.Log, status.Alarms, err)
		}
		c.hung[0].Store(false)
		time.Sleep(12 * time.Second)
		c.expectRestorable(index)
	})
}

func TestStoppingNodeUploadsItsLastCalls(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startShippingCluster(t, 1)
		c.schedule(time.Minute, 0)
		c.set("uploaded at once")
		time.Sleep(time.Second)
		index := c.set("waits for the next piece")
		if err := c.Nodes[0].Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.stop[0]()
		c.expectRestorable(index)
	})
}

// Within an interval, only the leader makes requests: two listings a minute, which would show a copy of the cluster.
func TestIdleClusterOnlyLooksForCopies(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		c := startShippingCluster(t, 3)
		c.schedule(time.Second, 0, 1, 2)
		c.set("the last call")
		time.Sleep(65 * time.Second)
		before := c.store.Requests()
		time.Sleep(2 * time.Minute)
		if n := c.store.Requests() - before; n != 4 {
			t.Errorf("%d requests", n)
		}
	})
}

func TestRecentLog(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startShippingCluster(t, 1)
		first := c.set("first")
		last := c.set("the second value")
		frame, err := c.client.RecentLog(t.Context(), first)
		if err != nil {
			t.Fatal(err)
		}
		if frames, err := piece.Split(frame); len(frames) != 1 || frames[0].After != first || frames[0].Last != last {
			t.Errorf("got %+v and %v, want the entries in (%d, %d]", frames, err, first, last)
		}
		if frame, err := c.client.RecentLog(t.Context(), last); len(frame) != 0 || err != nil {
			t.Errorf("at the end: %d bytes, %v", len(frame), err)
		}
		c.Nodes[0].Recent().Release(last)
		if _, err := c.client.RecentLog(t.Context(), first); client.CodeOf(err) != client.CodeNotFound {
			t.Errorf("after the entries were dropped: %v", err)
		}
	})
}
