package backup

import (
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/persist"
)

// A mountPoint is a backup directory whose device the test chooses. It is also the node that remembers it.
type mountPoint struct {
	*testing.T
	dir        string
	device     uint64
	remembered string
	store      Store
}

func newMountPoint(t *testing.T) *mountPoint {
	m := &mountPoint{T: t, dir: filepath.Join(t.TempDir(), "mnt", "shop"), device: 1}
	m.restart()
	m.expect(true)
	m.expect(true) // the node now sees its files
	return m
}

func (m *mountPoint) Cluster() string                   { return strings.Repeat("c", 32) }
func (m *mountPoint) RememberedVolume() (string, error) { return m.remembered, nil }
func (m *mountPoint) RememberVolume(volume string)      { m.remembered = volume }

func (m *mountPoint) restart() {
	guarded := GuardVolume(Dir(m.dir), m, slog.New(slog.DiscardHandler)).(guardedDir)
	guarded.volume.device = func(fs.FileInfo) uint64 { return m.device }
	m.store = guarded
}

func (m *mountPoint) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

// expect lists the store and writes to its log, and returns the error.
func (m *mountPoint) expect(works bool) error {
	m.Helper()
	_, listed := m.store.List(m.Context())
	written := m.store.Sub(Timeline{m.Cluster(), 1}.String()).Put(m.Context(), "file", io.NewSectionReader(strings.NewReader("x"), 0, 1))
	if (listed == nil) != works || (written == nil) != works {
		m.Fatalf("listing: %v; writing: %v; want them to work: %v", listed, written, works)
	}
	return written
}

// While a volume is not mounted, nothing is written below its mount point, even after a restart.
// It may come back as another device.
func TestUnmountedVolume(t *testing.T) {
	m := newMountPoint(t)
	away := filepath.Join(t.TempDir(), "away")
	m.must(os.Rename(m.dir, away))
	m.device = 2
	m.expect(false)
	m.restart()
	m.expect(false)
	if _, err := os.Stat(m.dir); err == nil {
		t.Error("the directory was created on the disk below")
	}
	m.must(os.Rename(away, m.dir))
	m.device = 3
	m.expect(true)
}

// The error names a directory to create, which accepts a new disk.
func TestReplacedVolume(t *testing.T) {
	m := newMountPoint(t)
	m.must(os.RemoveAll(m.dir))
	m.device = 2
	_, advised, _ := strings.Cut(m.expect(false).Error(), "as the node's user: ")
	m.must(os.MkdirAll(advised, 0o700))
	m.expect(true)
}

// A directory that was only emptied starts over, and so does a new destination on another device.
func TestEmptyDirectoryOnAKnownVolume(t *testing.T) {
	m := newMountPoint(t)
	m.must(os.RemoveAll(m.dir))
	m.restart()
	m.expect(true)

	m.dir = filepath.Join(t.TempDir(), "other")
	m.device = 2
	m.restart()
	m.expect(true)
}

// The disk may also hold a data directory, so the log takes at most half of the space. Backups may take the rest.
func TestLogLeavesRoomOnItsDisk(t *testing.T) {
	m := newMountPoint(t)
	timeline := m.store.Sub(Timeline{m.Cluster(), 1}.String())
	m.must(timeline.Delete(t.Context(), "file"))
	room := &m.store.(guardedDir).volume.room
	room.free = func(string) (int64, error) {
		files, err := timeline.List(t.Context())
		return 1000 - 100*int64(len(files)), err
	}
	put := func(s Store, name string) error {
		return s.Put(t.Context(), name, io.NewSectionReader(strings.NewReader(strings.Repeat("x", 100)), 0, 100))
	}
	piece := func(i uint64) string { return Piece{After: i, Last: i + 1}.String() }
	for i := range uint64(5) {
		m.must(put(timeline, piece(i)))
	}
	if err := put(timeline, piece(5)); !persist.IsDiskFull(err) {
		t.Fatalf("a piece beyond half of the disk returns %v", err)
	}
	m.must(put(m.store, "backup"+Suffix))

	m.must(timeline.Delete(t.Context(), piece(0)))
	m.must(put(timeline, piece(5)))

	room.free = func(string) (int64, error) { return 0, nil }
	m.must(put(timeline, piece(6)))
}
