//go:build unix

package restore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

func TestRootKeepsTheOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("requires root")
	}
	const service = 65532
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	owner := func(path string) uint32 {
		info, err := os.Lstat(path)
		check(err)
		return info.Sys().(*syscall.Stat_t).Uid
	}
	source, home := t.TempDir(), t.TempDir()
	d, err := persist.Open(source, persist.Options{})
	check(err)
	defer d.Close()
	check(d.SetIdentity(persist.Identity{NodeID: 1, Name: "n1"}))
	_, err = d.Load()
	check(err)
	w, err := d.CreateSnapshot(1, 1, raft.Configuration{Members: []raft.Member{newMember("n1", "127.0.0.1:1")}})
	check(err)
	m := luafsm.New(luafsm.Options{})
	m.Apply(raft.Entry{Index: 1, Term: 1, Span: 1, Kind: raft.EntryNoop}, &luafsm.Results{})
	check(m.Publish().Dump(w))
	_, err = w.Finish()
	check(err)
	backups, _ := filepath.Glob(filepath.Join(source, "*.snap"))

	data := filepath.Join(home, "missing", "data")
	allOwned := func() {
		t.Helper()
		check(filepath.WalkDir(filepath.Dir(data), func(path string, _ fs.DirEntry, err error) error {
			if owner(path) != service {
				t.Errorf("%s belongs to user %d", path, owner(path))
			}
			return err
		}))
	}
	check(os.Chown(home, service, service))
	target, err := OpenTarget(data)
	check(err)
	_, err = Backup(backups[0], target, "n1", "127.0.0.1:1", Options{})
	target.Close()
	check(err)
	allOwned()

	check(errors.Join(os.Chown(home, 0, 0), os.Symlink(source, filepath.Join(data, "link"))))
	old, err := persist.Inspect(data, persist.InspectOptions{})
	check(err)
	_, _, err = Recover(data, old, Options{})
	check(err)
	allOwned()
	if owner(source) != 0 || owner(backups[0]) != 0 {
		t.Error("a link was followed")
	}
}
