package node

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/persist"
)

// slowScratchFS delays each read of the scratch file.
type slowScratchFS struct {
	persist.FS
	read atomic.Int64 // in ns
}

func (fs *slowScratchFS) CreateUnnamed(dir string) (persist.File, error) {
	f, err := fs.FS.CreateUnnamed(dir)
	return slowScratchFile{f, fs}, err
}

type slowScratchFile struct {
	persist.File
	fs *slowScratchFS
}

func (f slowScratchFile) ReadAt(p []byte, offset int64) (int, error) {
	time.Sleep(time.Duration(f.fs.read.Load()))
	return f.File.ReadAt(p, offset)
}

const slowRows = 2 * textsPerRoom

// startSlowNode returns a node with a spilled state of slowRows rows. Each read of a cold row takes the given time.
func startSlowNode(t *testing.T, read time.Duration, onWork func(*replica.Work)) (*Node, *client.Client) {
	fs := &slowScratchFS{FS: persist.OSFS()}
	n := startNode(t, Config{Name: "n1", Single: true, Data: t.TempDir(), Durability: "async", Memory: spillMemory, FS: fs, onWork: onWork})
	cl := deployTexts(t, n, 8)
	deployNamed(t, cl, "reader.lua", `local R = object "reader"
function R.replicated:length(i) return #texts.rows["key" .. 1000000 + i * 997 % 8000] end`)
	mustForTexts(t, cl, "add", 0, slowRows)
	fs.read.Store(int64(read))
	t.Cleanup(func() { fs.read.Store(0) })
	return n, cl
}

// Six seconds of computing cause a snapshot, and six seconds of waiting for the disk don't. But the replay stays
// bounded, even if a restart has to wait as long.
func TestDiskWaitsCountLittleTowardsASnapshot(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var snapshots atomic.Int64
		n, cl := startSlowNode(t, 500*time.Millisecond, func(w *replica.Work) {
			if w.Kind == replica.WorkSnapshot {
				snapshots.Add(1)
			}
		})
		before := snapshots.Load()
		for i := 0; snapshots.Load() == before && n.diskWaits() < time.Minute; i++ {
			_, err := cl.Call(t.Context(), "reader", "length", i)
			mustSucceed(t, err)
		}
		if waited := n.diskWaits(); waited < 24*time.Second || waited > 26*time.Second {
			t.Errorf("the next snapshot follows %v of waits for the disk, want four times 6 s", waited)
		}
	})
}

// The leader admits only a few of a client's calls on cold rows at a time, so another client's call passes the rest.
func TestAdmissionCountsDiskWaits(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const read = 10 * time.Millisecond
		n, cl := startSlowNode(t, read, nil)
		other := dial(t, n)
		var calls sync.WaitGroup
		defer calls.Wait()
		for i := range 400 {
			calls.Go(func() {
				if _, err := cl.Call(t.Context(), "reader", "length", i); err != nil {
					t.Error(err)
				}
			})
		}
		time.Sleep(100 * read)
		began := time.Now()
		_, err := other.Call(t.Context(), "texts", "ignore", "")
		mustSucceed(t, err)
		if took := time.Since(began); took > 30*read {
			t.Errorf("a cheap call took %v beside calls that wait %v each, want at most %v", took, read, 30*read)
		}
	})
}

func TestReplayTime(t *testing.T) {
	for waited, want := range map[time.Duration]time.Duration{0: 100, 60: 40, 500: 25} {
		if got := replayTime(100, waited); got != want {
			t.Errorf("with waits of %v, got %v, want %v", waited, got, want)
		}
	}
}
