package persist

import (
	"io"
	"slices"
	"sync"
)

// NewVolatileFS returns an empty in-memory file system for a node without a disk. Unlike a
// MemFS it does not simulate crashes, so it stores each byte only once.
func NewVolatileFS() FS {
	m := NewMemFS()
	m.volatile = true
	return m
}

// NewVolatileFSOn is like NewVolatileFS, for data that exceeds the memory. The content of each file is an
// unnamed file in a directory of another file system. The garbage collector closes that file.
func NewVolatileFSOn(disk FS, dir string) FS {
	m := NewMemFS()
	m.volatile = true
	m.backing = func() (File, error) { return disk.CreateUnnamed(dir) }
	return m
}

// A sharedFile is one of several handles for a volatile file.
type sharedFile struct{ File }

func (sharedFile) Sync() error  { return nil }
func (sharedFile) Close() error { return nil }

const volatileBlockBytes = 32 << 10

// blocks is an in-memory file that grows without copying. Bytes beyond size are zero.
type blocks struct {
	mu   sync.RWMutex
	list []*[volatileBlockBytes]byte
	size int64
}

func (b *blocks) at(off int64) []byte { return b.list[off/volatileBlockBytes][off%volatileBlockBytes:] }

func (b *blocks) ReadAt(p []byte, off int64) (n int, err error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if left := max(b.size-off, 0); left < int64(len(p)) {
		p, err = p[:left], io.EOF
	}
	for n < len(p) {
		n += copy(p[n:], b.at(off+int64(n)))
	}
	return n, err
}

func (b *blocks) WriteAt(p []byte, off int64) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.grow(off + int64(len(p)))
	for n < len(p) {
		n += copy(b.at(off+int64(n)), p[n:])
	}
	return n, nil
}

func (b *blocks) grow(size int64) {
	for b.size = max(b.size, size); int64(len(b.list))*volatileBlockBytes < size; {
		b.list = append(b.list, new([volatileBlockBytes]byte))
	}
}

func (b *blocks) Truncate(size int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.grow(size + 1)
	clear(b.at(size))
	b.list, b.size = slices.Delete(b.list, int(size/volatileBlockBytes)+1, len(b.list)), size
	return nil
}

func (b *blocks) Size() (int64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.size, nil
}

func (b *blocks) Sync() error  { return nil }
func (b *blocks) Close() error { return nil }
