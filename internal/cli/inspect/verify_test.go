package inspect

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/persist"
)

// closedHistory is a file system on which the history may not be listed.
type closedHistory struct{ persist.FS }

func (f closedHistory) List(path string) ([]string, error) {
	if filepath.Base(path) == persist.HistoryDir {
		return nil, os.ErrPermission
	}
	return f.FS.List(path)
}

// A missing permission must not get the exit code of corruption.
func TestVerifyWithoutPermission(t *testing.T) {
	data := t.TempDir()
	dir, err := persist.Open(data, persist.Options{})
	if err != nil {
		t.Fatal(err)
	}
	err = dir.SetIdentity(persist.Identity{NodeID: 7, Name: "n1"})
	dir.Close()
	if err != nil {
		t.Fatal(err)
	}
	_, err = Verify(data, closedHistory{persist.OSFS()})
	if _, ok := errors.AsType[*clierr.UsageError](err); !ok {
		t.Errorf("got %v, want a usage error", err)
	}
}
