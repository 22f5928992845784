package persist

import (
	"errors"
	"io"
	"time"
)

// ErrLocked is returned by Open and FS.Lock when another Dir or process has locked the data
// directory.
var ErrLocked = errors.New("locked by another process")

// FS is the file system interface used by this package. Paths are native OS paths. Where
// applicable, errors must match fs.ErrNotExist, fs.ErrExist or syscall.ENOSPC.
type FS interface {
	// MkdirAll creates a directory and its parents.
	MkdirAll(path string) error
	// Open opens a file for reading and writing.
	Open(path string) (File, error)
	// Create creates a file for reading and writing. It fails if the file exists.
	Create(path string) (File, error)
	// CreateUnnamed creates a file on the disk of a directory. The file is deleted when it is closed, or the
	// process ends.
	CreateUnnamed(dir string) (File, error)
	// Rename replaces newpath atomically.
	Rename(oldpath, newpath string) error
	Remove(path string) error
	// List returns the names in a directory, sorted.
	List(path string) ([]string, error)
	// SyncDir makes creations, renames and removals in a directory durable.
	SyncDir(path string) error
	// ModTime returns a file's modification time.
	ModTime(path string) (time.Time, error)
	// Free returns the bytes available to files under a directory, or -1 if unknown.
	Free(path string) (int64, error)
	// Lock locks a file exclusively, creating it if necessary, until the Closer is closed
	// or the process exits. It returns ErrLocked if the lock is already held.
	Lock(path string) (io.Closer, error)
}

// File is an open file.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Sync makes the file's data and size durable (fdatasync).
	Sync() error
	Truncate(size int64) error
	Size() (int64, error)
}
