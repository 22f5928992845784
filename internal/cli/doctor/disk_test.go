package doctor

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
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
