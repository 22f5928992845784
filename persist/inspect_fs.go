package persist

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

var errReadOnly = errors.New("opened read-only")

// readOnly wraps f so that all modifications fail. This ensures that inspection never
// repairs a directory, even through code that it shares with Load. With OSFS, files are
// also opened read-only.
func readOnly(f FS) FS {
	if c, ok := f.(countedFS); ok {
		return countedFS{readOnly(c.FS), c.read}
	}
	return readOnlyFS{f}
}

type readOnlyFS struct{ fs FS }

func (r readOnlyFS) MkdirAll(string) error               { return errReadOnly }
func (r readOnlyFS) Create(string) (File, error)         { return nil, errReadOnly }
func (r readOnlyFS) CreateUnnamed(string) (File, error)  { return nil, errReadOnly }
func (r readOnlyFS) Rename(string, string) error         { return errReadOnly }
func (r readOnlyFS) Remove(string) error                 { return errReadOnly }
func (r readOnlyFS) SyncDir(string) error                { return errReadOnly }
func (r readOnlyFS) Free(p string) (int64, error)        { return r.fs.Free(p) }
func (r readOnlyFS) List(p string) ([]string, error)     { return r.fs.List(p) }
func (r readOnlyFS) ModTime(p string) (time.Time, error) { return r.fs.ModTime(p) }

func (r readOnlyFS) Open(path string) (File, error) {
	if _, ok := r.fs.(osFS); ok {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		return readOnlyFile{osFile{f}}, nil
	}
	f, err := r.fs.Open(path)
	if err != nil {
		return nil, err
	}
	return readOnlyFile{f}, nil
}

// Lock locks the directory without creating the lock file. If that file is missing, the
// directory is usually a copy that no node has used.
func (r readOnlyFS) Lock(path string) (io.Closer, error) {
	if _, ok := r.fs.(osFS); !ok {
		return r.fs.Lock(path)
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := checkDeletedLock(path); err != nil {
			return nil, err
		}
		return io.NopCloser(nil), nil
	}
	if err != nil {
		return nil, err
	}
	if err := lockFile(f); err != nil {
		f.Close()
		return nil, &fs.PathError{Op: "lock", Path: filepath.Clean(path), Err: err}
	}
	return f, nil
}

type readOnlyFile struct{ File }

func (readOnlyFile) WriteAt([]byte, int64) (int, error) { return 0, errReadOnly }
func (readOnlyFile) Truncate(int64) error               { return errReadOnly }
func (readOnlyFile) Sync() error                        { return errReadOnly }

// Counted wraps f for progress reporting. It passes the size of each read to the callback.
func Counted(f FS, read func(bytes int)) FS { return countedFS{f, read} }

type countedFS struct {
	FS
	read func(bytes int)
}

func (c countedFS) Open(path string) (File, error) {
	f, err := c.FS.Open(path)
	if err != nil {
		return nil, err
	}
	return countedFile{f, c.read}, nil
}

type countedFile struct {
	File
	read func(bytes int)
}

func (f countedFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	f.read(n)
	return n, err
}
