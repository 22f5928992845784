package node

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/syncsh/syncsh/client"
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

// On a full disk, the history gives way only to a scheduled backup, and only if that then fits.
func TestBackupBesideAFullHistory(t *testing.T) {
	for name, fits := range map[string]bool{"a small state": true, "a state larger than the history": false} {
		memnet.Run(t, name, func(t *testing.T) {
			must := func(_ any, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			fs := persist.NewMemFS()
			cfg := Config{Data: "data", FS: fs, History: persist.History{Age: time.Hour}}
			cfg.SetSegmentBytes(1 << 20)
			n, cl := startTallyNode(t, cfg)
			_, _, err := cl.Deploy(t.Context(), []client.Script{{Name: "box.lua", Source: `local B = object "box" function B.replicated:put(v) self.v = v end`}})
			must(nil, err)
			put := func(bytes int) {
				var text strings.Builder
				for text.Len() < bytes {
					text.WriteString(rand.Text())
				}
				must(cl.Call(t.Context(), "box", "put", text.String()))
			}
			history := func() []string {
				synctest.Wait()
				names, err := fs.List(filepath.Join(cfg.Data, persist.HistoryDir))
				must(nil, err)
				return names
			}
			for range 5 {
				put(5000)
				must(cl.Snapshot(t.Context()))
			}
			put(1)
			if !fits {
				put(100_000)
			}
			before := history()
			fs.SetSpace(0)
			if _, err := cl.Backup(t.Context(), failingFile{}, nil); err == nil || !slices.Equal(history(), before) {
				t.Fatalf("a manual backup ends with %v and the history %v, want an error and %v", err, history(), before)
			}
			raw, err := n.OpenBackup(t.Context())
			if err == nil {
				raw.Close()
			}
			if pruned := !slices.Contains(history(), before[0]); (err == nil) != fits || pruned != fits {
				t.Errorf("a scheduled backup ends with %v, and turns the history %v into %v", err, before, history())
			}
		})
	}
}

// Downloads keep their places while their client is connected. Afterwards, only as many as necessary give way.
func TestKilledDownloadsGiveWay(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, cl := startTallyNode(t, Config{Data: t.TempDir()})
		killed := dial(t, n)
		for range backupsMax {
			if _, err := killed.Backup(t.Context(), failingFile{os.ErrClosed}, nil); !errors.Is(err, os.ErrClosed) {
				t.Errorf("got %v, want an abandoned download", err)
			}
		}
		if _, ok := n.backups.add(nil, nil); ok {
			t.Fatal("a further backup has displaced that of a connected client")
		}
		killed.Close()
		time.Sleep(time.Second)
		if _, err := cl.Backup(t.Context(), failingFile{}, nil); err != nil {
			t.Error(err)
		}
		wantSnapshotFiles(t, n, 0, backupsMax-1)
	})
}

// The copy of a killed download also gives way if the next backup needs its space.
func TestKilledDownloadFreesTheDisk(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		fs := persist.NewMemFS()
		n, cl := startTallyNode(t, Config{Data: "data", FS: fs})
		killed := dial(t, n)
		info, err := killed.Backup(t.Context(), failingFile{os.ErrClosed}, nil)
		if !errors.Is(err, os.ErrClosed) {
			t.Fatalf("got %v, want an abandoned download", err)
		}
		killed.Close()
		time.Sleep(time.Second)
		fs.SetSpace(int64(info.Bytes / 2))
		_, err = cl.Backup(t.Context(), failingFile{}, nil)
		mustSucceed(t, err)
	})
}

// A slowCopyFS takes a second for each write to the file of a snapshot or a copy, and counts them.
type slowCopyFS struct {
	persist.FS
	writes *atomic.Int64
}

func (f slowCopyFS) Create(path string) (persist.File, error) {
	file, err := f.FS.Create(path)
	if err != nil || !strings.HasPrefix(filepath.Base(path), "snapshot-") {
		return file, err
	}
	return slowCopyFile{file, f.writes}, nil
}

type slowCopyFile struct {
	persist.File
	writes *atomic.Int64
}

func (f slowCopyFile) WriteAt(p []byte, offset int64) (int, error) {
	f.writes.Add(1)
	time.Sleep(time.Second)
	return f.File.WriteAt(p, offset)
}

// interruptBackup begins a backup, and disconnects half a second later.
func interruptBackup(t *testing.T, n *Node) {
	t.Helper()
	killed := dial(t, n)
	time.AfterFunc(time.Second/2, func() { killed.Close() })
	if _, err := killed.Backup(t.Context(), failingFile{}, nil); err == nil {
		t.Fatal("the backup has ended before its interruption")
	}
}

// A backup that is interrupted before its download begins keeps neither its place nor its file.
func TestInterruptedBackupLeavesNoCopy(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, cl := startTallyNode(t, Config{Data: t.TempDir(), FS: slowCopyFS{persist.OSFS(), new(atomic.Int64)}})
		for range backupsMax {
			interruptBackup(t, n)
			time.Sleep(10 * time.Second)
			wantSnapshotFiles(t, n, 0, 0)
		}
		_, err := cl.Backup(t.Context(), failingFile{}, nil)
		mustSucceed(t, err)
	})
}

// The node stops writing a copy for which nobody waits, so the next backup need not wait for its end.
func TestInterruptedBackupStopsItsCopy(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var writes atomic.Int64
		n, cl := startTallyNode(t, Config{Data: t.TempDir(), FS: slowCopyFS{persist.OSFS(), &writes}})
		_, _, err := cl.Deploy(t.Context(), []client.Script{{Name: "box.lua", Source: `local B = object "box" function B.replicated:put(k) self[k] = ("x"):rep(500000) .. k end`}})
		mustSucceed(t, err)
		for key := range 16 {
			_, err := cl.Call(t.Context(), "box", "put", key)
			mustSucceed(t, err)
		}
		interruptBackup(t, n)
		time.Sleep(backupIdle / 2)
		interrupted := writes.Swap(0)
		whole, err := n.OpenBackup(t.Context())
		mustSucceed(t, err)
		whole.Close()
		if interrupted > writes.Load()/2 {
			t.Errorf("the interrupted copy took %d writes, want at most half of the %d of a whole one", interrupted, writes.Load())
		}
	})
}
