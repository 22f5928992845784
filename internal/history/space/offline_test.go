package space

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/scratch"
)

// spaceIn returns a space that keeps 100 bytes of blobs in memory.
func spaceIn(t *testing.T, dir string, diskFree int64) *space {
	s := newSpace(0, func() string { return dir }, func(string) (int64, error) { return diskFree, nil })
	s.blobBytesMax = 100
	t.Cleanup(func() { s.file().Close() })
	return s
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// Blobs beyond the first few go to a file that has no name, however long they are.
func TestBlobsSpill(t *testing.T) {
	dir := t.TempDir()
	s := spaceIn(t, dir, 1<<40)
	var blobs []*Blob
	sizes := []int{0, 60, 60, 2*scratch.PageBytesMax + 1000}
	for _, size := range sizes {
		blobs = append(blobs, s.newBlob(randomBytes(size)))
	}
	if kept := s.blobBytes.Load(); kept != 60 {
		t.Errorf("%d bytes are in memory, want only the first 60", kept)
	}
	for i, blob := range blobs {
		if !bytes.Equal(blob.Bytes(), randomBytes(sizes[i])) {
			t.Errorf("the blob of %d bytes has changed", sizes[i])
		}
	}
	if files, _ := os.ReadDir(dir); len(files) > 0 && os.PathSeparator == '/' {
		t.Errorf("a kill would leave %s behind", files[0].Name())
	}
}

// Without a usable disk, data stays in memory. If that runs out, the error blames the disk.
func TestUnusableDisk(t *testing.T) {
	for name, s := range map[string]*space{
		"missing":     spaceIn(t, filepath.Join(t.TempDir(), "missing"), 1<<40),
		"nearly full": spaceIn(t, t.TempDir(), diskReserve),
	} {
		if err := s.shortage(); strings.Contains(err.Error(), "TMPDIR") {
			t.Errorf("%s: before any write, the error is %q", name, err)
		}
		if blob := s.newBlob(randomBytes(1000)); !bytes.Equal(blob.Bytes(), randomBytes(1000)) {
			t.Errorf("%s: the blob has changed", name)
		}
		err := s.shortage()
		if !errors.Is(err, ErrMemory) || !strings.Contains(err.Error(), s.dir()) || !strings.Contains(err.Error(), "set TMPDIR") {
			t.Errorf("%s: the error is %q, want the directory and the remedy", name, err)
		}
	}
}

// A second state gets less room than the first, and even a command without free memory gets some.
func TestRoomFollowsFreeMemory(t *testing.T) {
	if roomMax() == 0 {
		t.Skip("the memory is unknown")
	}
	for free, want := range map[int64]int64{1 << 60: roomMax(), Reserve() + 20<<20: 10 << 20, -1: roomMin} {
		if got := roomIn(free); got != want {
			t.Errorf("with %d bytes free, the room is %d, want %d", free, got, want)
		}
	}
}
