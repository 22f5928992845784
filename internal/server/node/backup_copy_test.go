package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
)

// wantSnapshotFiles checks the numbers of a node's snapshots and copies, once the node is idle.
func wantSnapshotFiles(t *testing.T, n *Node, snapshots, copies int) {
	t.Helper()
	synctest.Wait()
	for pattern, want := range map[string]int{"snapshot-*.snap": snapshots, "snapshot-*.tmp": copies} {
		if got, _ := filepath.Glob(filepath.Join(n.cfg.Data, pattern)); len(got) != want {
			t.Errorf("%s: got %v, want %d files", pattern, got, want)
		}
	}
}

// Neither a scheduled backup nor a client's leaves a snapshot, and a hung one holds up none.
func TestBackupIsARead(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, cl := startTallyNode(t, Config{Data: t.TempDir()})
		scheduled, err := n.OpenBackup(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		scheduled.Close()
		if _, err := cl.Backup(t.Context(), failingFile{}, nil); err != nil {
			t.Fatal(err)
		}
		wantSnapshotFiles(t, n, 0, 0)

		if _, err := cl.Backup(t.Context(), failingFile{os.ErrClosed}, nil); !errors.Is(err, os.ErrClosed) {
			t.Fatalf("got %v, want an abandoned download", err)
		}
		if _, err := cl.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantSnapshotFiles(t, n, 1, 1)
		time.Sleep(backupIdle)
		wantSnapshotFiles(t, n, 1, 0)
	})
}

// slowSnapshotFS takes a second to create the file of a snapshot or a copy.
type slowSnapshotFS struct{ persist.FS }

func (f slowSnapshotFS) Create(path string) (persist.File, error) {
	if strings.HasPrefix(filepath.Base(path), "snapshot-") {
		time.Sleep(time.Second)
	}
	return f.FS.Create(path)
}

func TestCancelledBackupLeavesNoCopy(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, _ := startTallyNode(t, Config{Data: t.TempDir(), FS: slowSnapshotFS{persist.OSFS()}})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		if _, err := n.OpenBackup(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v, want a timeout", err)
		}
		time.Sleep(time.Second)
		wantSnapshotFiles(t, n, 0, 0)
	})
}

// A snapshot that falls due during a copy does not wait for its end, and serves its backup.
func TestSnapshotStopsACopy(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, cl := startTallyNode(t, Config{Data: t.TempDir(), FS: slowSnapshotFS{persist.OSFS()}})
		time.AfterFunc(time.Second/2, func() {
			if _, err := cl.Snapshot(t.Context()); err != nil {
				t.Error(err)
			}
		})
		raw, err := n.OpenBackup(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		time.Sleep(2 * time.Second)
		wantSnapshotFiles(t, n, 1, 0)
	})
}
