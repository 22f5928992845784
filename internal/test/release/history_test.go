package release

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/persist"
)

// A past release's directory has a history from a month ago, and no record of its limits. A start with the
// default is refused if the release predates that default, because --history may have kept more.
// Release 0.17 has applied the default already, so its directory starts. Later releases record their limits.
func TestOldHistoryUnderTheDefault(t *testing.T) {
	effort.Long(t)
	eachRelease(t, func(t *testing.T, fixtures string) {
		data := unpack(t, fixtures)
		version, history := restoreBackup(fixtures).Version(), filepath.Join(data, persist.HistoryDir)
		if version > 15 {
			return
		}
		if version == 15 { // its fixture has none, and any older snapshot will do
			older := unpack(t, filepath.Join("testdata", "05c23bf5"))
			if err := os.Rename(filepath.Join(older, persist.HistoryDir), history); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := os.Stat(history); err != nil {
			return
		}
		then := time.Now().AddDate(0, -1, 0)
		age := func(path string, _ fs.DirEntry, _ error) error { return os.Chtimes(path, then, then) }
		if err := errors.Join(os.RemoveAll(filepath.Join(data, "history-limits")), filepath.WalkDir(data, age)); err != nil {
			t.Fatal(err)
		}
		n, err := node.Start(cluster.Complete(t, node.Config{
			Name: "n1", Addr: wiretest.Addrs(t, 1)[0], Data: data, KeyFile: filepath.Join(fixtures, "cluster.key"),
			History: node.DefaultHistory, HistoryByDefault: true,
		}))
		if err == nil {
			n.Kill()
		}
		switch {
		case version == 15 && err != nil:
			t.Errorf("the directory of release 0.17 was refused: %v", err)
		case version != 15 && (err == nil || !strings.Contains(err.Error(), "more history than the default")):
			t.Errorf("got %v, want a refusal to prune the history", err)
		}
	})
}
