package node

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// A backup is taken while clients make calls, and the node deletes the backup's snapshot during the
// download. The backup must still contain every call that was acknowledged before it began, and no
// call that was never sent. A node restored from it must have a new identity.
func TestBackupUnderLoad(t *testing.T) {
	n := startNode(t, Config{Name: "n1", Data: t.TempDir(), Single: true, SnapshotEntries: 20})
	defer n.Kill()
	await(t, n)
	cl := dial(t, n)
	defer cl.Close()
	deploy(t, cl)

	var sent, acknowledged atomic.Int64
	ctx, cancel := context.WithCancel(context.Background())
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for ctx.Err() == nil {
				sent.Add(1)
				if _, err := cl.Call(context.Background(), "counter", "inc"); err != nil {
					t.Error(err)
					return
				}
				acknowledged.Add(1)
			}
		})
	}
	defer writers.Wait()
	defer cancel()
	for acknowledged.Load() < 50 && !t.Failed() {
		if _, err := cl.Query(context.Background(), "counter", "get"); err != nil {
			t.Fatal(err)
		}
	}

	before := acknowledged.Load()
	file := filepath.Join(t.TempDir(), "b.snap")
	f, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	info, err := cl.Backup(context.Background(), &hookedFile{File: f, beforeFirstWrite: func() {
		// Take more snapshots than the node keeps, so that it deletes the one being backed up.
		for range 3 {
			if _, err := cl.Snapshot(context.Background()); err != nil {
				t.Error(err)
			}
		}
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	after := sent.Load()
	cancel()
	writers.Wait()
	meta, err := persist.CheckSnapshotFile(file, nil)
	if err != nil || meta.Sum != info.Sum || uint64(meta.Index) != info.Index {
		t.Fatalf("the file is %+v, %v; the node said %+v", meta, err, info)
	}

	dir := filepath.Join(t.TempDir(), "restored")
	self := raft.Member{ID: 77, Role: raft.Voter, Name: "r1"}
	if _, err := persist.Restore(file, dir, self, "000102030405060708090a0b0c0d0e0f", persist.Options{}); err != nil {
		t.Fatal(err)
	}
	r := startNode(t, Config{Name: "r1", Data: dir, Single: true})
	defer r.Kill()
	await(t, r)
	if r.ID() != 77 || r.ID() == n.ID() || r.Cluster() == n.Cluster() {
		t.Errorf("the restored node is %v of %s", r.ID(), r.Cluster())
	}
	rc := dial(t, r)
	defer rc.Close()
	v, err := rc.Query(context.Background(), "counter", "get")
	if err != nil || len(v) != 1 {
		t.Fatal(v, err)
	}
	if got := v[0].(int64); got < before || got > after {
		t.Errorf("the backup counts %d calls; %d were acknowledged before it, %d asked for until its end", got, before, after)
	}
}

// hookedFile is a file that calls beforeFirstWrite just before the first write to it, so that a
// test can act in the middle of a download.
type hookedFile struct {
	*os.File
	once             sync.Once
	beforeFirstWrite func()
}

func (s *hookedFile) WriteAt(p []byte, offset int64) (int, error) {
	s.once.Do(s.beforeFirstWrite)
	return s.File.WriteAt(p, offset)
}

// A node holds a snapshot open for each unfinished backup, and refuses a new backup once backupsMax
// are open. A backup that has been downloaded completely no longer counts towards that limit.
func TestBackupsAreBounded(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startNode(t, Config{Name: "n1", Single: true})
		defer n.Kill()
		await(t, n)
		cl := dial(t, n)
		defer cl.Close()
		stop := errors.New("stopped on purpose")
		for range backupsMax {
			if _, err := cl.Backup(context.Background(), failingFile{stop}, nil); !errors.Is(err, stop) {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithTimeout(context.Background(), patience/10)
		defer cancel()
		if _, err := cl.Backup(ctx, failingFile{stop}, nil); client.CodeOf(err) != client.CodeOverloaded {
			t.Errorf("one snapshot more than %d: %v", backupsMax, err)
		}
		n.backups.closeAll()
		for range backupsMax + 1 {
			f, err := os.Create(filepath.Join(t.TempDir(), "b"))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := cl.Backup(context.Background(), f, nil); err != nil {
				t.Fatal(err)
			}
			f.Close()
		}
	})
}

// A node without a data directory holds its snapshots in memory, and an abandoned backup keeps its
// snapshot alive. If that snapshot and the next one don't both fit in memory, the node must drop
// the backup.
func TestBackupsInMemoryAreBounded(t *testing.T) {
	n, cl := startTallyNode(t, Config{Memory: 16 << 20})
	random := make([]byte, n.budget.Snapshots*2/3)
	rand.Read(random)
	deployNamed(t, cl, "box.lua", `local B = object "box" function B.replicated:put(v) self.v = v end`)
	// Abandon a backup of a small state, and then a backup of a large state. After the next
	// snapshot, the small backup must still be open, but the large one must have been dropped.
	for _, value := range [][]byte{random[:10], random} {
		_, err := cl.Call(t.Context(), "box", "put", value)
		if _, requestErr := cl.Backup(t.Context(), failingFile{os.ErrClosed}, nil); err != nil || !errors.Is(requestErr, os.ErrClosed) {
			t.Fatal(err, requestErr)
		}
		_, err = cl.Call(t.Context(), "box", "put", "")
		if _, requestErr := cl.Snapshot(t.Context()); err != nil || requestErr != nil {
			t.Fatal(err, requestErr)
		}
		n.backups.mu.Lock()
		if len(n.backups.open) != 1 {
			t.Errorf("%d backups are open after one of %d bytes", len(n.backups.open), len(value))
		}
		n.backups.mu.Unlock()
	}
}

type failingFile struct{ err error }

func (f failingFile) WriteAt([]byte, int64) (int, error) { return 0, f.err }
func (f failingFile) Truncate(int64) error               { return nil }
