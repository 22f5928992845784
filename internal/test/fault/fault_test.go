package fault

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/persist"
)

const seeds = 50

// readDirect reads a file directly, bypassing fault injection.
func readDirect(t *testing.T, path string) []byte {
	t.Helper()
	f, err := persist.OSFS().Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); size > 0 && err != nil {
		t.Fatal(err)
	}
	return b
}

// newUnsyncedFile sets up a file with unsynced changes: it writes and syncs two sectors of 'a', and
// then overwrites both with 'b' without syncing.
func newUnsyncedFile(t *testing.T, seed uint64) (*Disk, persist.File, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	d := NewDisk(persist.OSFS(), seed)
	f, err := d.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	if _, err := f.WriteAt(bytes.Repeat([]byte("a"), 2*sectorBytes), 0); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(bytes.Repeat([]byte("b"), 2*sectorBytes), 0); err != nil {
		t.Fatal(err)
	}
	return d, f, path
}

// describeSectors returns one character for each sector of the file contents b: the byte that fills
// that sector. It fails the test if a sector is torn, that is, contains a mix of different bytes.
func describeSectors(t *testing.T, b []byte) string {
	t.Helper()
	var s strings.Builder
	for ; len(b) > 0; b = b[sectorBytes:] {
		if !bytes.Equal(b[:sectorBytes], bytes.Repeat(b[:1], sectorBytes)) {
			t.Fatal("a sector was torn")
		}
		s.WriteByte(b[0])
	}
	return s.String()
}

// After a power cut, unsynced writes are kept, lost or partly kept. Synced data always survives.
func TestPowerCut(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(seeds) {
		d, _, path := newUnsyncedFile(t, seed)
		cut := false
		d.PowerCut(func() { cut = true })
		if !cut {
			t.Fatal("the process does not end")
		}
		seen[describeSectors(t, readDirect(t, path))]++
	}
	if seen["aa"] == 0 || seen["bb"] == 0 || seen["ba"] == 0 || len(seen) != 3 {
		t.Errorf("seen after power cuts: %v, want aa, bb and ba", seen)
	}
}

// If a file is extended without a sync and then renamed, it may have its old size again after a
// power cut.
func TestPowerCutGrown(t *testing.T) {
	sizes := map[int]int{}
	for seed := range uint64(seeds) {
		d, f, path := newUnsyncedFile(t, seed)
		if err := f.Sync(); err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt([]byte("ccc"), 2*sectorBytes); err != nil {
			t.Fatal(err)
		}
		if err := d.Rename(path, path+"2"); err != nil {
			t.Fatal(err)
		}
		d.PowerCut(func() {})
		b := readDirect(t, path+"2")
		sizes[len(b)]++
		if got := describeSectors(t, b[:2*sectorBytes]); got != "bb" {
			t.Fatalf("seed %d: %s was synced, %s is there", seed, "bb", got)
		}
	}
	if sizes[2*sectorBytes] == 0 || sizes[2*sectorBytes+3] == 0 {
		t.Errorf("sizes after power cuts: %v", sizes)
	}
}

func TestFailedSync(t *testing.T) {
	lost := 0
	for seed := range uint64(seeds) {
		d, f, path := newUnsyncedFile(t, seed)
		d.FailSyncs()
		if err := f.Sync(); !errors.Is(err, syscall.EIO) {
			t.Fatalf("%v, want EIO", err)
		}
		if describeSectors(t, readDirect(t, path)) != "bb" {
			lost++
		}
		if err := d.SyncDir(filepath.Dir(path)); !errors.Is(err, syscall.EIO) {
			t.Fatalf("%v, want EIO", err)
		}
		d.Heal()
		if err := f.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	if lost == 0 || lost == seeds {
		t.Errorf("%d of %d failed syncs lost something", lost, seeds)
	}
}

func TestFull(t *testing.T) {
	d, f, path := newUnsyncedFile(t, 1)
	d.Fill()
	if n, err := f.WriteAt(bytes.Repeat([]byte("c"), 2*sectorBytes), sectorBytes); n != sectorBytes || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("%d bytes, %v, want the sector that has space, and ENOSPC", n, err)
	}
	if err := f.Truncate(4 * sectorBytes); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("%v, want ENOSPC", err)
	}
	if _, err := d.Create(path + "2"); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("%v, want ENOSPC", err)
	}
	if got := describeSectors(t, readDirect(t, path)); got != "bc" {
		t.Errorf("the file holds %s, want bc", got)
	}
	d.Heal()
	if err := f.Truncate(4 * sectorBytes); err != nil {
		t.Error(err)
	}
}

func TestObey(t *testing.T) {
	f := &Faults{Disk: NewDisk(persist.OSFS(), 1)}
	d, c := f.Disk, &f.Clock
	if err := f.Obey(strings.NewReader("disk slow 1 2\nclock 3600000\n")); err != nil {
		t.Fatal(err)
	}
	if ahead := time.Until(c.Now()); ahead < 59*time.Minute || d.min != time.Millisecond || d.max != 2*time.Millisecond {
		t.Errorf("clock %v ahead, syncs %v to %v slower", ahead, d.min, d.max)
	}
	if err := f.Obey(strings.NewReader("disk fail\ndisk ok\ndisk full\nclock -5\n")); err != nil || d.failing || !d.full || d.min != 0 || c.offset.Load() != int64(-5*time.Millisecond) {
		t.Errorf("%v; failing %v, full %v", err, d.failing, d.full)
	}
	for _, line := range []string{"disk", "disk slow 2 1", "disk slow 1", "clock", "clock 1 2", "power 1", ""} {
		if err := f.Obey(strings.NewReader(line + "\n")); !errors.Is(err, ErrCommand) {
			t.Errorf("%q: %v, want ErrCommand", line, err)
		}
	}
}
