package outage

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/persist"
)

// segmentBytes is so small that the log soon needs another segment, which a full disk can't provide.
const segmentBytes = 16 << 10

// A disk holds one data directory in memory. Syncing a file takes virtual time.
type disk struct {
	*persist.MemFS
	dir      string
	syncTime atomic.Int64 // a time.Duration
	fillers  atomic.Int64 // the disk is full unless this is 0
	// jitter, if set, returns how much longer than syncTime a sync takes.
	jitter atomic.Pointer[func() time.Duration]
}

type diskFile struct {
	persist.File
	disk *disk
}

func newDisk(t *testing.T, syncTime time.Duration) *disk {
	d := &disk{MemFS: persist.NewMemFS(), dir: t.TempDir()}
	d.syncTime.Store(int64(syncTime))
	// A node reads its identity only if the operating system has such a file.
	if err := os.WriteFile(filepath.Join(d.dir, persist.IdentityFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return d
}

// mount gives a node its data directory on this disk.
func (d *disk) mount(cfg *node.Config) {
	cfg.FS = d
	cfg.Data = d.dir
	cfg.SetSegmentBytes(segmentBytes)
}

func (d *disk) fill() (free func()) {
	d.fillers.Add(1)
	return func() { d.fillers.Add(-1) }
}

func (d *disk) isFull() bool { return d.fillers.Load() > 0 }

func (d *disk) slowDown(by time.Duration) (restore func()) {
	d.syncTime.Add(int64(by))
	return func() { d.syncTime.Add(-int64(by)) }
}

// vary adds a random time to each sync.
func (d *disk) vary(seed uint64, draw func(*rand.Rand) time.Duration) {
	var mu sync.Mutex
	rng := rand.New(rand.NewPCG(seed, 0))
	jitter := func() time.Duration {
		mu.Lock()
		defer mu.Unlock()
		return draw(rng)
	}
	d.jitter.Store(&jitter)
}

// cutPower stops the disk's node, and loses a random part of what it has not synced.
func (d *disk) cutPower(n *node.Node, seed int64) {
	d.SetFault(func(int, persist.Op, string) (int, error) { return 0, syscall.EIO })
	n.Kill()
	d.Crash(seed)
	if _, err := d.ReadFile(d.bootNote()); err == nil {
		d.noteAnotherBoot()
	}
}

// bootNote returns the file in which a node records the boot id while its log may be unsynced.
func (d *disk) bootNote() string { return filepath.Join(d.dir, "async") }

// noteAnotherBoot makes the node distrust its log at the next start.
func (d *disk) noteAnotherBoot() { d.WriteFile(d.bootNote(), []byte("another boot\n")) }

func (d *disk) Open(path string) (persist.File, error)   { return d.wrap(d.MemFS.Open(path)) }
func (d *disk) Create(path string) (persist.File, error) { return d.wrap(d.MemFS.Create(path)) }

func (d *disk) Free(path string) (int64, error) {
	if d.isFull() {
		return 0, nil
	}
	return d.MemFS.Free(path)
}

func (d *disk) wrap(f persist.File, err error) (persist.File, error) {
	if err != nil {
		return nil, err
	}
	return diskFile{File: f, disk: d}, nil
}

// WriteAt lets no file grow on a full disk.
func (f diskFile) WriteAt(b []byte, offset int64) (int, error) {
	if f.disk.isFull() {
		if size, err := f.Size(); err == nil && offset+int64(len(b)) > size {
			return 0, syscall.ENOSPC
		}
	}
	return f.File.WriteAt(b, offset)
}

func (f diskFile) Sync() error {
	time.Sleep(time.Duration(f.disk.syncTime.Load()))
	if jitter := f.disk.jitter.Load(); jitter != nil {
		time.Sleep((*jitter)())
	}
	return f.File.Sync()
}
