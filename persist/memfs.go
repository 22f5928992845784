package persist

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"math/rand"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Op is the kind of a MemFS operation, as passed to a Fault.
type Op string

// These are the operations into which a Fault can inject errors.
const (
	OpCreate   Op = "create"
	OpOpen     Op = "open"
	OpRead     Op = "read"
	OpWrite    Op = "write"
	OpSync     Op = "sync"
	OpTruncate Op = "truncate"
	OpRename   Op = "rename"
	OpRemove   Op = "remove"
	OpSyncDir  Op = "syncdir"
	OpList     Op = "list"
)

// A Fault injects errors into a MemFS. It is called for each operation, with n counting
// from 1, and the operation fails if it returns an error. For a failing write, keep is the
// number of leading bytes that are still stored.
type Fault func(n int, op Op, path string) (keep int, err error)

// MemFS is an in-memory file system for tests and the simulator. It tracks unsynced changes
// so that Crash can lose them as a power failure would: any subset of a write's sectors,
// and of a directory's changes, may survive. Directories themselves always survive. The
// same calls and seeds produce the same bytes. A MemFS is safe for concurrent use.
type MemFS struct {
	mu    sync.Mutex
	dirs  map[string]*memDir
	locks map[string]*memLock
	epoch int // incremented by Kill and Crash to invalidate open files
	ops   int
	fault Fault
	space int64 // free bytes; used only if the full field is set
	full  bool  // space is limited

	volatile bool                 // the file system was created by NewVolatileFS
	backing  func() (File, error) // see NewVolatileFSOn
}

type memDir struct {
	names   map[string]*memNode // the directory's current entries
	durable map[string]*memNode // the entries that remain if a crash loses all unsynced changes
	changes []dirChange         // changes since the last SyncDir

	volatile bool // only the names field is maintained; see NewVolatileFS
}

// dirChange unlinks a node, links it, or does both (a rename).
type dirChange struct {
	from, to string
	node     *memNode
}

type memNode struct {
	data    []byte // the file's current content
	durable []byte
	writes  []memWrite // writes since the last Sync

	blocks  blocks // replaces the other fields in a volatile file system
	backing File   // replaces blocks; see NewVolatileFSOn
}

// memWrite is an unsynced write or, if data is nil, an unsynced Truncate.
type memWrite struct {
	off  int64
	data []byte
}

type memLock struct {
	m    *MemFS
	path string
}

// NewMemFS returns an empty file system.
func NewMemFS() *MemFS {
	return &MemFS{dirs: map[string]*memDir{}, locks: map[string]*memLock{}}
}

// SetFault installs f for all later operations and resets the operation count. A nil f
// disables fault injection.
func (m *MemFS) SetFault(f Fault) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fault, m.ops = f, 0
}

// Ops returns the number of operations since NewMemFS or the last SetFault.
func (m *MemFS) Ops() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ops
}

// SetSpace sets the free space. A write that exceeds it stores what fits and fails with
// ENOSPC. A negative value removes the limit.
func (m *MemFS) SetSpace(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.full, m.space = bytes >= 0, bytes
}

// Kill simulates a process crash: it invalidates open files, releases locks and removes the
// Fault. No data is lost.
func (m *MemFS) Kill() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.kill()
}

func (m *MemFS) kill() {
	m.epoch++
	m.locks = map[string]*memLock{}
	m.fault = nil
}

// Crash simulates a power failure. It does everything that Kill does, and may also lose
// unsynced changes. For each file, the seed determines whether all of them survive, none,
// or a random selection of writes and sectors.
func (m *MemFS) Crash(seed int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := rand.New(rand.NewSource(seed))
	m.crash(r, func() int { return r.Intn(3) })
}

// Loss modes for the unsynced changes to a file or directory.
const (
	lossNone = iota
	lossAll
	lossSome // each change is lost at random, and the last write is torn
)

// crash implements Crash. For each file and directory, it calls the mode function to choose
// how unsynced changes are lost.
func (m *MemFS) crash(r *rand.Rand, mode func() int) {
	m.kill()
	done := map[*memNode]bool{}
	for _, path := range slices.Sorted(maps.Keys(m.dirs)) {
		d := m.dirs[path]
		for _, n := range d.nodes() {
			if !done[n] {
				n.crash(r, mode())
				done[n] = true
			}
		}
		d.crash(r, mode())
	}
}

// nodes returns every file that could survive a crash, in a deterministic order.
func (d *memDir) nodes() []*memNode {
	var out []*memNode
	for _, name := range slices.Sorted(maps.Keys(d.durable)) {
		out = append(out, d.durable[name])
	}
	for _, c := range d.changes {
		out = append(out, c.node)
	}
	return out
}

func (d *memDir) crash(r *rand.Rand, mode int) {
	for _, c := range d.changes {
		if keep(r, mode) {
			c.apply(d.durable)
		}
	}
	d.changes = nil
	d.names = maps.Clone(d.durable)
}

func (c dirChange) apply(names map[string]*memNode) {
	if names[c.from] == c.node {
		delete(names, c.from)
	}
	if c.to != "" {
		names[c.to] = c.node
	}
}

func (n *memNode) crash(r *rand.Rand, mode int) {
	for i, w := range n.writes {
		switch {
		case w.data != nil && mode == lossSome && (i == len(n.writes)-1 || r.Intn(2) == 0):
			n.durable = writeTorn(n.durable, w, r)
		case keep(r, mode):
			n.durable = w.apply(n.durable)
		}
	}
	n.writes = nil
	n.data = bytes.Clone(n.durable)
}

func keep(r *rand.Rand, mode int) bool {
	return mode == lossNone || (mode == lossSome && r.Intn(2) == 0)
}

// writeTorn applies a random subset of a write's sectors, often a prefix.
func writeTorn(b []byte, w memWrite, r *rand.Rand) []byte {
	prefix := r.Intn(2) == 0
	end := w.off + int64(len(w.data))
	for at := w.off; at < end; {
		next := min((at/sectorBytes+1)*sectorBytes, end)
		if r.Intn(2) == 0 {
			if prefix {
				break
			}
		} else {
			b = writeAt(b, at, w.data[at-w.off:next-w.off])
		}
		at = next
	}
	return b
}

func (w memWrite) apply(b []byte) []byte {
	if w.data == nil {
		return resize(b, w.off)
	}
	return writeAt(b, w.off, w.data)
}

func writeAt(b []byte, off int64, p []byte) []byte {
	if end := off + int64(len(p)); end > int64(len(b)) {
		b = resize(b, end)
	}
	copy(b[off:], p)
	return b
}

func resize(b []byte, size int64) []byte {
	if size <= int64(len(b)) {
		return b[:size]
	}
	return append(b, make([]byte, size-int64(len(b)))...)
}

// ReadFile returns a copy of a file's current content, synced or not.
func (m *MemFS) ReadFile(path string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.node("read", path)
	if err != nil {
		return nil, err
	}
	return bytes.Clone(n.data), nil
}

// WriteFile durably creates or replaces a file, bypassing fault injection.
func (m *MemFS) WriteFile(path string, data []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, name := filepath.Split(filepath.Clean(path))
	d := m.mkdir(filepath.Clean(dir))
	n := &memNode{data: bytes.Clone(data), durable: bytes.Clone(data)}
	d.names[name], d.durable[name] = n, n
}

// FlipBit inverts one bit of a file to simulate disk corruption.
func (m *MemFS) FlipBit(path string, bit int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.node("flip", path)
	if err != nil {
		return err
	}
	for _, b := range [][]byte{n.data, n.durable} {
		if at := bit / 8; at < int64(len(b)) {
			b[at] ^= 1 << (bit % 8)
		}
	}
	return nil
}

// Clone returns a copy of the file system in which all current data is durable. The copy
// has no locks, Fault or space limit.
func (m *MemFS) Clone() *MemFS {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := NewMemFS()
	for path, d := range m.dirs {
		c.mkdir(path)
		for name, n := range d.names {
			c.WriteFile(filepath.Join(path, name), n.data)
		}
	}
	return c
}

// do counts an operation and consults the Fault.
func (m *MemFS) do(op Op, path string) (int, error) {
	m.ops++
	if m.fault == nil {
		return 0, nil
	}
	keep, err := m.fault(m.ops, op, path)
	if err != nil {
		err = &fs.PathError{Op: string(op), Path: path, Err: err}
	}
	return keep, err
}

func (m *MemFS) dir(path string) (d *memDir, name string, err error) {
	dir, name := filepath.Split(filepath.Clean(path))
	d = m.dirs[filepath.Clean(dir)]
	if d == nil {
		return nil, "", &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
	}
	return d, name, nil
}

func (m *MemFS) node(op, path string) (*memNode, error) {
	d, name, err := m.dir(path)
	if err == nil && d.names[name] == nil {
		err = &fs.PathError{Op: op, Path: path, Err: fs.ErrNotExist}
	}
	if err != nil {
		return nil, err
	}
	return d.names[name], nil
}

func (m *MemFS) mkdir(path string) *memDir {
	d := m.dirs[path]
	if d == nil {
		d = &memDir{names: map[string]*memNode{}, durable: map[string]*memNode{}, volatile: m.volatile}
		m.dirs[path] = d
	}
	return d
}

// MkdirAll implements FS.
func (m *MemFS) MkdirAll(path string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mkdir(filepath.Clean(path))
	return nil
}

// Open implements FS.
func (m *MemFS) Open(path string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.do(OpOpen, path); err != nil {
		return nil, err
	}
	n, err := m.node("open", path)
	if err != nil {
		return nil, err
	}
	return m.open(n, path), nil
}

// Create implements FS.
func (m *MemFS) Create(path string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.do(OpCreate, path); err != nil {
		return nil, err
	}
	d, name, err := m.dir(path)
	if err != nil {
		return nil, err
	}
	if d.names[name] != nil {
		return nil, &fs.PathError{Op: "create", Path: path, Err: fs.ErrExist}
	}
	n := &memNode{}
	if m.backing != nil {
		if n.backing, err = m.backing(); err != nil {
			return nil, err
		}
	}
	d.change(dirChange{to: name, node: n})
	return m.open(n, path), nil
}

func (d *memDir) change(c dirChange) {
	c.apply(d.names)
	if !d.volatile {
		d.changes = append(d.changes, c)
	}
}

// ModTime implements FS. It returns the zero time, since a MemFS has no clock.
func (m *MemFS) ModTime(path string) (time.Time, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, err := m.node("stat", path)
	return time.Time{}, err
}

// Rename implements FS. After a rename across directories, a crash may keep both names or
// neither.
func (m *MemFS) Rename(oldpath, newpath string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.do(OpRename, newpath); err != nil {
		return err
	}
	n, err := m.node("rename", oldpath)
	if err != nil {
		return err
	}
	d, from, _ := m.dir(oldpath) // cannot fail, since the node was found
	d2, to, err := m.dir(newpath)
	switch {
	case err != nil:
	case d == d2:
		d.change(dirChange{from: from, to: to, node: n})
	default:
		d2.change(dirChange{to: to, node: n})
		d.change(dirChange{from: from, node: n})
	}
	return err
}

// Remove implements FS.
func (m *MemFS) Remove(path string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.do(OpRemove, path); err != nil {
		return err
	}
	n, err := m.node("remove", path)
	if err != nil {
		return err
	}
	if m.full {
		m.space += int64(len(n.data))
	}
	d, name, _ := m.dir(path)
	d.change(dirChange{from: name, node: n})
	return nil
}

// List implements FS.
func (m *MemFS) List(path string) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.do(OpList, path); err != nil {
		return nil, err
	}
	d := m.dirs[filepath.Clean(path)]
	if d == nil {
		return nil, &fs.PathError{Op: "list", Path: path, Err: fs.ErrNotExist}
	}
	return slices.Sorted(maps.Keys(d.names)), nil
}

// Free implements FS.
func (m *MemFS) Free(string) (int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.full {
		return -1, nil
	}
	return m.space, nil
}

// SyncDir implements FS.
func (m *MemFS) SyncDir(path string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.do(OpSyncDir, path); err != nil {
		return err
	}
	d := m.dirs[filepath.Clean(path)]
	if d == nil {
		return nil // the path is the parent of the first directory, which is not tracked
	}
	for _, c := range d.changes {
		c.apply(d.durable)
	}
	d.changes = nil
	return nil
}

// Lock implements FS.
func (m *MemFS) Lock(path string) (io.Closer, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.locks[path] != nil {
		return nil, &fs.PathError{Op: "lock", Path: path, Err: ErrLocked}
	}
	d, name, err := m.dir(path)
	if err != nil {
		return nil, err
	}
	if d.names[name] == nil {
		d.change(dirChange{to: name, node: &memNode{}})
	}
	l := &memLock{m: m, path: path}
	m.locks[path] = l
	return l, nil
}

// Close releases the lock.
func (l *memLock) Close() error {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	if l.m.locks[l.path] == l {
		delete(l.m.locks, l.path)
	}
	return nil
}

func (m *MemFS) open(n *memNode, path string) File {
	if n.backing != nil {
		return sharedFile{n.backing}
	}
	if m.volatile {
		return &n.blocks
	}
	return &memFile{m: m, n: n, path: path, epoch: m.epoch}
}

type memFile struct {
	m      *MemFS
	n      *memNode
	path   string
	epoch  int
	closed bool
}

func (f *memFile) begin(op Op) (int, error) {
	if f.closed || f.epoch != f.m.epoch {
		return 0, &fs.PathError{Op: string(op), Path: f.path, Err: fs.ErrClosed}
	}
	return f.m.do(op, f.path)
}

func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if _, err := f.begin(OpRead); err != nil {
		return 0, err
	}
	return bytes.NewReader(f.n.data).ReadAt(p, off)
}

func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	keep, err := f.begin(OpWrite)
	if err != nil {
		if errors.Is(err, fs.ErrClosed) {
			return 0, err
		}
		keep = min(keep, len(p))
		f.write(p[:keep], off)
		return keep, err
	}
	n := len(p)
	if grow := off + int64(n) - int64(len(f.n.data)); f.m.full && grow > 0 {
		if grow > f.m.space {
			n = int(max(int64(n)-(grow-f.m.space), 0))
			grow = f.m.space
			err = &fs.PathError{Op: "write", Path: f.path, Err: syscall.ENOSPC}
		}
		f.m.space -= grow
	}
	f.write(p[:n], off)
	return n, err
}

func (f *memFile) write(p []byte, off int64) {
	if len(p) == 0 {
		return
	}
	f.n.data = writeAt(f.n.data, off, p)
	f.n.writes = append(f.n.writes, memWrite{off: off, data: bytes.Clone(p)})
}

// Sync makes the written data durable. A failure behaves as on Linux: the unsynced data
// remains visible, but no later Sync stores it.
func (f *memFile) Sync() error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	_, err := f.begin(OpSync)
	if errors.Is(err, fs.ErrClosed) {
		return err
	}
	if err == nil {
		for _, w := range f.n.writes {
			f.n.durable = w.apply(f.n.durable)
		}
	}
	f.n.writes = nil
	return err
}

func (f *memFile) Truncate(size int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if _, err := f.begin(OpTruncate); err != nil {
		return err
	}
	f.n.data = resize(f.n.data, size)
	f.n.writes = append(f.n.writes, memWrite{off: size})
	return nil
}

func (f *memFile) Size() (int64, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if f.closed || f.epoch != f.m.epoch {
		return 0, &fs.PathError{Op: "size", Path: f.path, Err: fs.ErrClosed}
	}
	return int64(len(f.n.data)), nil
}

func (f *memFile) Close() error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	f.closed = true
	return nil
}
