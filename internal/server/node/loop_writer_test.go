package node

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
)

// A watchedDisk delays, fails and counts the syncs of a real file system.
type watchedDisk struct {
	persist.FS
	delay        atomic.Int64 // of each sync, in ns
	broken       atomic.Bool
	syncing      atomic.Int64 // syncs in progress
	synced       atomic.Int64
	noteOverlaps atomic.Bool // backupFile was written during a sync
}

type watchedFile struct {
	persist.File
	disk *watchedDisk
}

func (d *watchedDisk) Create(path string) (persist.File, error) {
	if strings.HasPrefix(filepath.Base(path), backupFile) && d.syncing.Load() > 0 {
		d.noteOverlaps.Store(true)
	}
	return d.watch(d.FS.Create(path))
}

func (d *watchedDisk) Open(path string) (persist.File, error) { return d.watch(d.FS.Open(path)) }

func (d *watchedDisk) watch(file persist.File, err error) (persist.File, error) {
	if err != nil {
		return nil, err
	}
	return watchedFile{file, d}, nil
}

func (f watchedFile) Sync() error {
	f.disk.syncing.Add(1)
	defer f.disk.syncing.Add(-1)
	time.Sleep(time.Duration(f.disk.delay.Load()))
	if f.disk.broken.Load() {
		return syscall.EIO
	}
	f.disk.synced.Add(1)
	return nil
}

// slowSync is a long sync, but not yet a stall.
const slowSync = 50 * time.Millisecond

// A watchedNode is a node with its disk and a client.
type watchedNode struct {
	*Node
	disk   *watchedDisk
	client *client.Client
}

// startWatched starts three nodes with a counter, which each client has incremented once. The
// leader comes first.
func startWatched(t *testing.T, durability string) []watchedNode {
	nodes, _ := startThree(t, func(_ int, cfg *Config) {
		cfg.Durability = durability
		cfg.FS = &watchedDisk{FS: persist.OSFS()}
		cfg.Logger = slog.New(slog.DiscardHandler)
	})
	deploy(t, dial(t, nodes[0]))
	var all []watchedNode
	for _, n := range nodes {
		w := watchedNode{n, n.cfg.FS.(*watchedDisk), dial(t, n)}
		w.inc(t)
		all = append(all, w)
	}
	time.Sleep(time.Second)
	leader := slices.IndexFunc(all, func(n watchedNode) bool { return n.leads.Load() })
	all[0], all[leader] = all[leader], all[0]
	return all
}

func (n watchedNode) inc(t *testing.T) {
	t.Helper()
	if _, err := n.client.Call(t.Context(), "counter", "inc"); err != nil {
		t.Error(err)
	}
}

func (n watchedNode) term(t *testing.T) uint64 {
	t.Helper()
	status, err := n.client.NodeStatus(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return status.Term
}

func (n watchedNode) awaitSync(t *testing.T) {
	t.Helper()
	for began := time.Now(); n.disk.syncing.Load() == 0; time.Sleep(time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatalf("%s does not sync", n.Name())
		}
	}
}

// A linearizable read at any node returns while that node is syncing another client's call.
func TestReadDoesNotWaitForASync(t *testing.T) {
	for _, durability := range []string{"fsync", "async"} {
		memnet.Run(t, durability, func(t *testing.T) {
			nodes := startWatched(t, durability)
			for _, n := range nodes {
				n.disk.delay.Store(int64(slowSync))
			}
			for _, n := range nodes {
				reader := dial(t, n.Node)
				var calls sync.WaitGroup
				calls.Go(func() { nodes[0].inc(t) })
				n.awaitSync(t)
				began := time.Now()
				_, err := reader.Query(t.Context(), "counter", "get")
				if took := time.Since(began); err != nil || took > slowSync/5 {
					t.Errorf("a read at %s took %v beside a sync of %v: %v", n.Name(), took, slowSync, err)
				}
				calls.Wait()
				time.Sleep(2 * time.Second)
			}
		})
	}
}

// A call is acknowledged only once two disks have it, whichever single disk is fast.
func TestCallWaitsForAQuorumOfSyncs(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes := startWatched(t, "fsync")
		for _, fast := range nodes {
			for _, n := range nodes {
				n.disk.delay.Store(int64(slowSync))
			}
			fast.disk.delay.Store(0)
			began := time.Now()
			nodes[0].inc(t)
			if took := time.Since(began); took < slowSync {
				t.Errorf("with a fast disk at %s, the call took %v, but the other syncs take %v", fast.Name(), took, slowSync)
			}
			time.Sleep(slowSync)
		}
	})
}

// A leader whose disk stalls is replaced, although its clients' reads keep asking for heartbeats.
// It serves again once the stall ends.
func TestStalledDiskEndsLeadership(t *testing.T) {
	const stall = 20 * time.Second
	memnet.Test(t, func(t *testing.T) {
		nodes := startWatched(t, "fsync")
		leader := nodes[0]
		leader.disk.delay.Store(int64(stall))
		nodes[1].inc(t) // the followers are a quorum
		leader.awaitSync(t)
		leader.disk.delay.Store(0)
		var reads sync.WaitGroup
		defer reads.Wait()
		term := nodes[1].term(t)
		began := time.Now()
		for !nodes[1].leads.Load() && !nodes[2].leads.Load() && time.Since(began) < stall/2 {
			reads.Go(func() { leader.client.Query(t.Context(), "counter", "get") })
			time.Sleep(50 * time.Millisecond)
		}
		took := time.Since(began)
		// A split vote, which the term shows, takes another election timeout.
		elections := max(nodes[1].term(t), nodes[2].term(t)) - term
		if limit := time.Duration(1+elections) * 1500 * time.Millisecond; took > limit || took >= stall/2 {
			t.Errorf("no other node led for %v, in %d elections", took, elections)
		}
		nodes[1].inc(t)
		time.Sleep(stall)
		leader.inc(t)
	})
}

// A note waits for the write in progress.
func TestNoteDuringAWrite(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startWatched(t, "fsync")[0]
		n.disk.delay.Store(int64(slowSync))
		n.inc(t)
		n.awaitSync(t)
		n.RememberBackup("backups/1")
		time.Sleep(3 * slowSync)
		if got, err := n.RememberedBackup(); got != "backups/1" {
			t.Errorf("the note holds %q: %v", got, err)
		}
		if n.disk.noteOverlaps.Load() {
			t.Error("the note was written while the log was being synced")
		}
	})
}

// A follower that stops during a write also writes the entries that have arrived since.
func TestStopDuringAWrite(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes := startWatched(t, "fsync")
		n := nodes[1]
		n.disk.delay.Store(int64(slowSync))
		nodes[0].inc(t)
		n.awaitSync(t)
		nodes[0].inc(t)
		time.Sleep(slowSync / 5)
		before := n.disk.synced.Load()
		n.stopping.Store(true) // the end of Stop, whose earlier steps outlast a write
		n.Kill()
		if syncs := n.disk.synced.Load() - before; syncs != 2 || n.Err() != nil {
			t.Errorf("the node stopped after %d syncs, want 2: %v", syncs, n.Err())
		}
	})
}

// A sync that fails stops the node, even after the other members have committed the entry.
func TestFailedSyncStopsTheNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		nodes := startWatched(t, "fsync")
		leader := nodes[0]
		leader.disk.delay.Store(int64(slowSync))
		leader.disk.broken.Store(true)
		nodes[1].inc(t)
		select {
		case <-leader.Done():
		case <-time.After(slowSync + time.Millisecond):
			t.Fatal("the node still runs")
		}
		if !errors.Is(leader.Err(), persist.ErrDead) {
			t.Errorf("the node stopped with %v, want a dead log", leader.Err())
		}
		v, err := nodes[2].client.Query(t.Context(), "counter", "get")
		if got := mustSingleValue(t, v, err); got != int64(4) {
			t.Errorf("the counter is %v, want 4", got)
		}
	})
}
