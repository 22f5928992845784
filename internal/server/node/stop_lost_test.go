package node

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/persist"
)

// An unreadableScratchFS fails the reads of the scratch file while broken is set.
type unreadableScratchFS struct {
	persist.FS
	broken atomic.Bool
}

func (fs *unreadableScratchFS) CreateUnnamed(dir string) (persist.File, error) {
	f, err := fs.FS.CreateUnnamed(dir)
	return unreadableFile{f, &fs.broken}, err
}

type unreadableFile struct {
	persist.File
	broken *atomic.Bool
}

func (f unreadableFile) ReadAt(p []byte, offset int64) (int, error) {
	if f.broken.Load() {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, offset)
}

// A failed read of the scratch file stops only the node, whoever reads, and gives no caller a result. The same process can
// start the node again. The test runs in real time, since it leaves goroutines behind.
func TestFailedScratchReadStopsTheNode(t *testing.T) {
	const rows = 2 * textsPerRoom
	for i, c := range []struct {
		reader string
		read   func(context.Context, *client.Client) error
	}{
		{"a call", func(ctx context.Context, cl *client.Client) error {
			_, err := cl.Call(ctx, "reader", "guarded")
			return err
		}},
		{"a query", func(ctx context.Context, cl *client.Client) error {
			_, err := cl.Query(ctx, "reader", "sum")
			return err
		}},
		{"a snapshot", func(ctx context.Context, cl *client.Client) error {
			_, err := cl.Snapshot(ctx)
			return err
		}},
	} {
		t.Run(c.reader, func(t *testing.T) {
			if i > 0 {
				effort.Long(t)
			}
			fs := &unreadableScratchFS{FS: persist.NewMemFS()}
			cfg := Config{Name: "n1", Single: true, Data: dataForMemFS(t), Memory: spillMemory, FS: fs, segmentBytes: 1 << 20}
			n := startNode(t, cfg)
			cl := deployTexts(t, n, 8)
			deployNamed(t, cl, "reader.lua", `local R = object "reader"
local function sum() local n = 0 for i = 0, 7999, 20 do n = n + #texts.rows["key" .. 1000000 + i] end return n end
function R.replicated:guarded() return pcall(sum) end
function R.query:sum() return sum() end`)
			mustForTexts(t, cl, "add", 0, rows)

			fs.broken.Store(true)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			result := make(chan error, 1)
			go func() { result <- c.read(ctx, cl) }()
			select {
			case <-n.Done():
			case <-time.After(patience):
				t.Fatal("the node has not stopped")
			}
			cancel()
			if err := <-result; err == nil || client.CodeOf(err) == client.CodeScript {
				t.Errorf("the reader got %v", err)
			}
			if err := n.Stop(t.Context()); err != n.Err() || !strings.Contains(fmt.Sprint(err), "can't read the scratch file in "+cfg.Data) {
				t.Errorf("the node has stopped with %v", err)
			}

			fs.broken.Store(false)
			awaitCondition(t, "the directory's lock", func() bool {
				lock, err := fs.Lock(filepath.Join(cfg.Data, "lock"))
				return err == nil && lock.Close() == nil
			})
			n = startNode(t, cfg)
			await(t, n)
			checkText(t, dial(t, n), 12)
		})
	}
}

// overfullVersions retains more than any limit.
type overfullVersions struct{ retainer }

func (overfullVersions) Retained() int64 { return math.MaxInt64 }

// An applier that waits for a snapshot's version ends once that snapshot has failed to read, so the directory is unlocked.
func TestLossEndsTheWaitForASnapshot(t *testing.T) {
	effort.Long(t)
	t.Parallel()
	unreadable := &unreadableScratchFS{FS: persist.NewMemFS()}
	fs := &slowDumpFS{FS: unreadable}
	var waiter atomic.Pointer[Node]
	cfg := Config{Name: "n1", Single: true, Data: dataForMemFS(t), Memory: spillMemory, FS: fs, segmentBytes: 1 << 20}
	cfg.onWork = func(*replica.Work) {
		if n := waiter.Load(); n != nil && n.pins.snapshotting() {
			unreadable.broken.Store(true)
			n.freeVersions(overfullVersions{})
		}
	}
	n := startNode(t, cfg)
	cl := deployTexts(t, n, 8)
	mustForTexts(t, cl, "add", 0, 2*textsPerRoom)
	_, err := cl.Snapshot(t.Context())
	mustSucceed(t, err)

	mustForTexts(t, cl, "flip", 0, textsPerCall)
	fs.write.Store(int64(200 * time.Millisecond))
	waiter.Store(n)
	go cl.Snapshot(t.Context())
	awaitCondition(t, "the snapshot", func() bool { return n.dumps.current.Load() != nil })
	go cl.Call(t.Context(), "texts", "ignore", "")
	awaitCondition(t, "the directory's lock", func() bool {
		lock, err := fs.Lock(filepath.Join(cfg.Data, "lock"))
		return err == nil && lock.Close() == nil
	})
	if err := n.Stop(t.Context()); !strings.Contains(fmt.Sprint(err), "can't read the scratch file") {
		t.Errorf("the node has stopped with %v", err)
	}
}

// A goroutine that depends on the blocked one delays the stop only briefly. The directory stays locked until it has ended.
func TestLossDoesNotWaitForDependents(t *testing.T) {
	effort.Long(t)
	t.Parallel()
	cfg := Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: spillMemory}
	n := startNode(t, cfg)
	await(t, n)
	unblock := make(chan struct{})
	n.group.Go(func() { <-unblock })
	n.group.Go(func() { n.loseState(syscall.EIO) })
	<-n.Done()
	if _, err := tryStart(t, cfg); err == nil || n.Err() != syscall.EIO {
		t.Fatalf("the node has stopped with %v, and a second one gives %v", n.Err(), err)
	}
	close(unblock)
	awaitCondition(t, "the directory's lock", func() bool {
		dir, err := persist.Open(cfg.Data, persist.Options{})
		return err == nil && dir.Close() == nil
	})
}
