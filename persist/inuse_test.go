package persist

import (
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/raft"
)

// fileInUseFS refuses to rename or remove one file, as Windows does while another program has it
// open.
type fileInUseFS struct {
	FS
	fileInUse string
}

func (h *fileInUseFS) Rename(from, to string) error {
	if filepath.Base(from) == h.fileInUse || (h.fileInUse == spareName && filepath.Base(to) == h.fileInUse) {
		return syscall.EBUSY
	}
	return h.FS.Rename(from, to)
}

func (h *fileInUseFS) Remove(path string) error {
	if filepath.Base(path) == h.fileInUse {
		return syscall.EBUSY
	}
	return h.FS.Remove(path)
}

func TestFileInUse(t *testing.T) {
	for _, fileInUse := range []string{segmentName(1), segmentName(2), spareName} {
		for _, history := range []History{{}, {Bytes: 1 << 20}} {
			m := NewMemFS()
			o, fs := testOptions(m), &fileInUseFS{FS: m}
			o.FS, o.History = fs, history
			d, _ := mustOpen(t, o)
			fill(t, d, 1, 7, 1, 300)
			must(t, d.Reserve()) // preallocates the file for the next segment
			fs.fileInUse = fileInUse
			last := raft.Index(7)
			grow := func() {
				fill(t, d, last+1, last+60, 1, 300)
				last += 60
				must(t, d.Reserve())
				snapshot(t, d, last-1, 1)
				must(t, d.Compact(last-1))
			}
			grow()
			grow()
			if _, rec := mustOpen(t, testOptions(m.Clone())); rec.Entries[len(rec.Entries)-1].Index != last {
				t.Errorf("%s is held: a restart finds %s", fileInUse, formatEntries(rec.Entries))
			}
			fs.fileInUse = ""
			grow()
			if left := files(t, m, ".wal"); slices.Contains(left, fileInUse) {
				t.Errorf("%s was released, and is still among %v", fileInUse, left)
			}
		}
	}
}
