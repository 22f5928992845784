package fault

import (
	"io/fs"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/syncsh/syncsh/persist"
)

// sectorBytes is the unit that a disk writes atomically.
const sectorBytes = 512

// Disk is a file system that fails on command.
type Disk struct {
	persist.FS

	mu       sync.Mutex // held throughout each operation, so power cuts fall between operations
	rng      *rand.Rand
	min, max time.Duration // range of the delay added to each sync
	failing  bool
	full     bool
	files    map[string]*unsynced
}

// unsynced records what a file could lose in a power cut.
type unsynced struct {
	writes []write
	size   int64 // file size at the last sync
}

// write records an unsynced write, so that it can be undone.
type write struct {
	at    int64
	old   []byte // the overwritten bytes, up to the old end of the file
	bytes int64
}

// NewDisk adds fault injection to a file system. The seed determines which writes are lost.
func NewDisk(under persist.FS, seed uint64) *Disk {
	return &Disk{FS: under, rng: rand.New(rand.NewPCG(seed, 0)), files: map[string]*unsynced{}}
}

func (d *Disk) Heal() { d.set(0, 0, false, false) }

// Slow delays each sync by a random duration between min and max.
func (d *Disk) Slow(min, max time.Duration) { d.set(min, max, false, false) }

// FailSyncs makes every sync fail. A failed sync may discard unsynced writes.
func (d *Disk) FailSyncs() { d.set(0, 0, true, false) }

// Fill simulates a full disk: files can't be created or grow.
func (d *Disk) Fill() { d.set(0, 0, false, true) }

func (d *Disk) set(min, max time.Duration, failing, full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.min = min
	d.max = max
	d.failing = failing
	d.full = full
}

// PowerCut randomly discards unsynced writes and calls the given function. It leaves the
// Disk locked, so nothing can be written or reported durable afterwards.
func (d *Disk) PowerCut(then func()) {
	d.mu.Lock()
	names := make([]string, 0, len(d.files))
	for name := range d.files {
		names = append(names, name)
	}
	slices.Sort(names) // map order would make runs irreproducible
	for _, name := range names {
		f, err := d.FS.Open(name)
		if err != nil {
			continue
		}
		d.lose(f, d.files[name]) // on error the writes survive, which is also a valid outcome
		f.Close()
	}
	then()
}

// wait sleeps for the sync delay. It does not hold the lock while sleeping, so that fault
// commands are not blocked.
func (d *Disk) wait() {
	d.mu.Lock()
	min, max := d.min, d.max
	if max > min {
		min += time.Duration(d.rng.Int64N(int64(max - min)))
	}
	d.mu.Unlock()
	time.Sleep(min)
}

// lose undoes a random subset of a file's unsynced writes, newest first.
func (d *Disk) lose(f persist.File, u *unsynced) error {
	for _, w := range slices.Backward(u.writes) {
		kept := int64(0)
		switch d.rng.IntN(3) {
		case 0:
			continue
		case 1: // tear the write at a sector boundary
			kept = d.rng.Int64N(w.bytes+1) / sectorBytes * sectorBytes
		}
		old := make([]byte, w.bytes)
		copy(old, w.old)
		if _, err := f.WriteAt(old[kept:], w.at+kept); err != nil {
			return err
		}
	}
	size, err := f.Size()
	if err == nil && size > u.size && d.rng.IntN(2) == 0 {
		err = f.Truncate(u.size) // the new size was not synced either
	}
	u.writes = nil
	return err
}

func (d *Disk) Open(path string) (persist.File, error) {
	f, err := d.FS.Open(path)
	return d.watch(path, f, err)
}

func (d *Disk) Create(path string) (persist.File, error) {
	d.mu.Lock()
	full := d.full
	d.mu.Unlock()
	if full {
		return nil, &fs.PathError{Op: "create", Path: path, Err: syscall.ENOSPC}
	}
	f, err := d.FS.Create(path)
	return d.watch(path, f, err)
}

// watch wraps the result of Open or Create to track the file's unsynced writes.
func (d *Disk) watch(path string, f persist.File, err error) (persist.File, error) {
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err != nil {
		f.Close()
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	u := d.files[path]
	if u == nil {
		u = &unsynced{size: size}
		d.files[path] = u
	}
	return &file{File: f, disk: d, path: path, lost: u}, nil
}

func (d *Disk) Rename(oldpath, newpath string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.FS.Rename(oldpath, newpath); err != nil {
		return err
	}
	delete(d.files, newpath)
	if u := d.files[oldpath]; u != nil {
		d.files[newpath] = u
		delete(d.files, oldpath)
	}
	return nil
}

func (d *Disk) Remove(path string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.files, path)
	return d.FS.Remove(path)
}

func (d *Disk) SyncDir(path string) error {
	d.wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failing {
		return &fs.PathError{Op: "sync", Path: path, Err: syscall.EIO}
	}
	return d.FS.SyncDir(path)
}

type file struct {
	persist.File
	disk *Disk
	path string
	lost *unsynced
}

func (f *file) WriteAt(p []byte, at int64) (int, error) {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	size, err := f.File.Size()
	if err != nil {
		return 0, err
	}
	room := max(0, size-at)
	if d.full && int64(len(p)) > room {
		n := 0
		if room > 0 {
			n, _ = f.write(p[:room], at, room)
		}
		return n, &fs.PathError{Op: "write", Path: f.path, Err: syscall.ENOSPC}
	}
	return f.write(p, at, room)
}

// write writes p at the given offset and records the bytes that it overwrites. The room
// argument is the number of bytes from that offset to the end of the file.
func (f *file) write(p []byte, at, room int64) (int, error) {
	w := write{at: at, old: make([]byte, min(room, int64(len(p)))), bytes: int64(len(p))}
	if len(w.old) > 0 {
		if _, err := f.File.ReadAt(w.old, at); err != nil {
			return 0, err
		}
	}
	f.lost.writes = append(f.lost.writes, w)
	return f.File.WriteAt(p, at)
}

func (f *file) Sync() error {
	d := f.disk
	d.wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failing {
		if err := d.lose(f.File, f.lost); err != nil {
			return err
		}
		return &fs.PathError{Op: "sync", Path: f.path, Err: syscall.EIO}
	}
	if err := f.File.Sync(); err != nil {
		return err
	}
	size, err := f.File.Size()
	if err != nil {
		return err
	}
	f.lost.writes, f.lost.size = nil, size
	return nil
}

func (f *file) Truncate(size int64) error {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	now, err := f.File.Size()
	if err != nil {
		return err
	}
	if d.full && size > now {
		return &fs.PathError{Op: "truncate", Path: f.path, Err: syscall.ENOSPC}
	}
	return f.File.Truncate(size)
}
