package persist

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Whoever else has a file keeps all of it when it is removed.
func TestRemoveLeavesOthersTheWholeFile(t *testing.T) {
	content := incompressible(2*stepBytes + 1)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, hold := range map[string]func(path string) (read func() ([]byte, error)){
		"hard link": func(path string) func() ([]byte, error) {
			check(os.Link(path, path+".copy"))
			return func() ([]byte, error) { return os.ReadFile(path + ".copy") }
		},
		"target of a symbolic link": func(path string) func() ([]byte, error) {
			check(os.Rename(path, path+".target"))
			check(os.Symlink(path+".target", path))
			return func() ([]byte, error) { return os.ReadFile(path + ".target") }
		},
		"reader": func(path string) func() ([]byte, error) {
			f, err := os.Open(path)
			check(err)
			t.Cleanup(func() { f.Close() })
			return func() ([]byte, error) { return io.ReadAll(f) }
		},
		"mapping": func(path string) func() ([]byte, error) {
			f, err := os.Open(path)
			check(err)
			defer f.Close()
			mapped, err := syscall.Mmap(int(f.Fd()), 0, len(content), syscall.PROT_READ, syscall.MAP_SHARED)
			check(err)
			t.Cleanup(func() { syscall.Munmap(mapped) })
			return func() ([]byte, error) { return mapped, nil }
		},
	} {
		path := filepath.Join(t.TempDir(), "000001.wal")
		check(os.WriteFile(path, content, fileMode))
		read := hold(path)
		check(OSFS().Remove(path))
		if got, err := read(); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%s: read %d bytes, %v; want all %d", name, len(got), err, len(content))
		}
		if err := OSFS().Remove(path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: removing it again: got %v, want ErrNotExist", name, err)
		}
	}
}

// A file that nobody else has is truncated, so that closing it frees at most one step.
func TestRemoveTruncatesAnUnusedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "000001.wal")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	hasLeases := isOnlyOpener(f)
	if err := errors.Join(f.Truncate(3*stepBytes), f.Close()); err != nil {
		t.Fatal(err)
	}
	if !hasLeases {
		t.Skip("the file system has no leases")
	}
	observer, err := os.OpenFile(path, unix.O_PATH, 0) // it can't read, and so is no reader
	if err != nil {
		t.Fatal(err)
	}
	defer observer.Close()
	if err := OSFS().Remove(path); err != nil {
		t.Fatal(err)
	}
	info, err := observer.Stat()
	if err != nil {
		t.Fatal(err)
	}
	if info.Size() > stepBytes {
		t.Errorf("%d bytes are left, want at most %d", info.Size(), stepBytes)
	}
}

// Shrinking frees one step at a time, and gives up after a failure, as on a full copy-on-write disk.
func TestShrinkInSteps(t *testing.T) {
	for failure, want := range map[error][]int64{
		nil:            {2*stepBytes + 5, stepBytes + 5, 5},
		syscall.ENOSPC: {2*stepBytes + 5},
	} {
		var got []int64
		shrink(3*stepBytes+5, func(size int64) error {
			got = append(got, size)
			return failure
		})
		if !slices.Equal(got, want) {
			t.Errorf("with the error %v: truncated to %v, want %v", failure, got, want)
		}
	}
}

// virtiofs, which has the bind mounts of Docker Desktop, counts blocks of 4 KiB but prefers transfers of 1 MiB.
func TestFreeSpaceIgnoresTheTransferSize(t *testing.T) {
	if got := availableBytes(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Bavail: 102400}); got != 400<<20 {
		t.Errorf("got %d bytes, want 400 MiB", got)
	}
}

// Amazon EFS reports nearly 8 EiB as free, and some FUSE file systems the highest count. Callers add to the result.
func TestFreeSpaceIsCapped(t *testing.T) {
	for _, blocks := range []uint64{1<<43 - 1, 1 << 43, 1 << 44, 1<<64 - 1} {
		if got := availableBytes(&syscall.Statfs_t{Frsize: 1 << 20, Bavail: blocks}); got != 1<<50 {
			t.Errorf("%d blocks of 1 MiB: got %d bytes, want 1 PiB", blocks, got)
		}
	}
}
