package persist

import (
	"io/fs"
	"path/filepath"
	"syscall"
)

// UnnamedFile is the name under which a Fault sees the unnamed files of a directory.
const UnnamedFile = "(unnamed)"

// CreateUnnamed implements FS. The file stays usable after Kill and Crash. It would end together with its
// process, whose goroutines a test can stop only afterwards.
func (m *MemFS) CreateUnnamed(dir string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	path := filepath.Join(dir, UnnamedFile)
	if _, err := m.do(OpCreate, path); err != nil {
		return nil, err
	}
	if _, _, err := m.dir(path); err != nil {
		return nil, err
	}
	return &unnamedFile{m: m, path: path}, nil
}

// An unnamedFile takes space, and is subject to faults.
type unnamedFile struct {
	blocks
	m    *MemFS
	path string
}

// begin consults the Fault, and accounts for the size that the operation gives the file.
func (f *unnamedFile) begin(op Op, resized func(size int64) int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if _, err := f.m.do(op, f.path); err != nil || !f.m.full {
		return err
	}
	size, _ := f.Size()
	growth := resized(size) - size
	if growth > f.m.space {
		return &fs.PathError{Op: string(op), Path: f.path, Err: syscall.ENOSPC}
	}
	f.m.space -= growth
	return nil
}

func (f *unnamedFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.begin(OpRead, func(size int64) int64 { return size }); err != nil {
		return 0, err
	}
	return f.blocks.ReadAt(p, off)
}

func (f *unnamedFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.begin(OpWrite, func(size int64) int64 { return max(size, off+int64(len(p))) }); err != nil {
		return 0, err
	}
	return f.blocks.WriteAt(p, off)
}

func (f *unnamedFile) Truncate(size int64) error {
	if err := f.begin(OpTruncate, func(int64) int64 { return size }); err != nil {
		return err
	}
	return f.blocks.Truncate(size)
}

func (f *unnamedFile) Close() error { return f.Truncate(0) }
