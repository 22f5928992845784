package doctor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/persist"
)

// deniedFS refuses to open some files. File modes can't do that if the tests run as root.
type deniedFS struct {
	persist.FS
	names []string
}

func (d deniedFS) Open(path string) (persist.File, error) {
	if slices.Contains(d.names, filepath.Base(path)) {
		return nil, fs.ErrPermission
	}
	return d.FS.Open(path)
}

// The check fails for each file that a node creates and can't open, but not for other files.
func TestPermissions(t *testing.T) {
	data := t.TempDir()
	dir, err := persist.Open(data, persist.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	if err := dir.SetIdentity(persist.Identity{NodeID: 1}); err != nil {
		t.Fatal(err)
	}
	if _, err := dir.Load(); err != nil {
		t.Fatal(err)
	}
	if err := dir.RecordDivergence(persist.Divergence{From: 1, To: 2}); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(data, "notes.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, fails := range map[string]bool{persist.IdentityFile: true, "lock": true, "000001.wal": true, "diverged": true, "notes.txt": false} {
		got := permissions(deniedFS{persist.OSFS(), []string{name}}, data)
		if (len(got) == 1 && got[0].Status == Fail) != fails {
			t.Errorf("%s: %v", name, got)
		}
	}
	if got := permissions(unlistableFS{persist.OSFS()}, data); len(got) != 1 || got[0].Status != Fail {
		t.Errorf("a directory that can't be listed: %v", got)
	}
}

type unlistableFS struct{ persist.FS }

func (unlistableFS) List(string) ([]string, error) { return nil, fs.ErrPermission }

// Only the node's own files count, also through a link. Others in history/ are never deleted, so
// they are not free space.
func TestSpaceCountsOnlyNodeFiles(t *testing.T) {
	data, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	for name, size := range map[string]int{
		"000002.wal": 3 << 10, "lost+found/000009.wal": 1 << 20,
		"history/000001.wal": 2 << 10, "history/archive.tar.gz": 1 << 20, "history/old/000001.wal": 1 << 20,
	} {
		file := filepath.Join(data, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, make([]byte, size), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(data, link); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{data, link} {
		if c := diskSpace(path, path); !strings.Contains(c.Seen, "3.0 KiB used by the node, 2.0 KiB by its history") {
			t.Errorf("%s: %+v", path, c)
		}
	}
}
