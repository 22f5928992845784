package restore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/persist"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openNodeDir creates the data directory of a node, and leaves it locked.
func openNodeDir(t *testing.T, dir, cluster string) *persist.Dir {
	d, err := persist.Open(dir, persist.Options{})
	must(t, err)
	must(t, d.SetIdentity(persist.Identity{NodeID: 1, Name: "n1", Cluster: cluster}))
	_, err = d.Load()
	must(t, err)
	return d
}

func filesBelow(t *testing.T, dir string) string {
	var names []string
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		names = append(names, name)
		return err
	}))
	return strings.Join(names[1:], " ")
}

// A restore clears away its own remains and a blank node's files. It refuses anything else, and deletes nothing then.
func TestTargetDeletesOnlyWhatHoldsNoData(t *testing.T) {
	const refused = "refused"
	for name, c := range map[string]struct{ node, files, want string }{
		"an interrupted build":           {"", "lock .syncsh-1.tmp building/identity building/snapshot-1.snap.tmp", "lock"},
		"an interrupted move":            {"", "000001.wal built/identity built/snapshot-1.snap", "lock"},
		"a blank node":                   {"blank", "bootstrap", "lock"},
		"a blank node with a key":        {"blank", "cluster.key", "cluster.key lock"},
		"a member":                       {"member", "building/identity", refused},
		"a member without its identity":  {"", "000001.wal snapshot-1.snap building/lock", refused},
		"an interrupted recovery":        {"", "built/identity replaced-by-1/identity", refused},
		"a user's directory of one name": {"", ".syncsh-1.tmp building/plans.txt", refused},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			switch c.node {
			case "blank":
				must(t, openNodeDir(t, dir, "").Close())
			case "member":
				must(t, openNodeDir(t, dir, newCluster()).Close())
			}
			for file := range strings.FieldsSeq(c.files) {
				must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, file)), 0o700))
				must(t, os.WriteFile(filepath.Join(dir, file), nil, 0o600))
			}
			want := c.want
			if want == refused {
				want = filesBelow(t, dir)
			}
			target, err := OpenTarget(dir)
			if err == nil {
				defer target.Close()
			}
			if got := filesBelow(t, dir); got != want || errors.Is(err, persist.ErrNotEmpty) != (c.want == refused) {
				t.Errorf("got %v and the files %q, want %q", err, got, want)
			}
		})
	}
}

func TestTargetOfARunningNodeIsRefused(t *testing.T) {
	dir := t.TempDir()
	defer openNodeDir(t, dir, "").Close()
	before := filesBelow(t, dir)
	if _, err := OpenTarget(dir); !errors.Is(err, persist.ErrLocked) || filesBelow(t, dir) != before {
		t.Errorf("got %v and the files %q, want ErrLocked and %q", err, filesBelow(t, dir), before)
	}
}

func TestFailedRestoreLeavesNoDirectory(t *testing.T) {
	parent := t.TempDir()
	target, err := OpenTarget(filepath.Join(parent, "n1"))
	must(t, err)
	target.Close()
	if left := filesBelow(t, parent); left != "" {
		t.Errorf("%q is left", left)
	}
}
