package main

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A backup is written to a temporary file, and the function nameNew then gives that file its final
// name. That step must work even on a file system without hard links, and must never overwrite an
// existing file.
func TestBackupFileNaming(t *testing.T) {
	for name, link := range map[string]func(string, string) error{
		"links":    os.Link,
		"no links": func(from, to string) error { return &os.LinkError{Op: "link", Old: from, New: to, Err: syscall.EPERM} },
	} {
		dir := t.TempDir()
		tmp, path := filepath.Join(dir, "tmp"), filepath.Join(dir, "b.snap")
		for _, want := range []error{nil, os.ErrExist} {
			if err := os.WriteFile(tmp, []byte("new"), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := nameNew(tmp, path, link); !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", name, err, want)
			}
			if b, err := os.ReadFile(path); err != nil || string(b) != "new" && want == nil || string(b) != "old" && want != nil {
				t.Errorf("%s: the file reads %q, %v", name, b, err)
			}
			if err := errors.Join(os.Remove(path), os.WriteFile(path, []byte("old"), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestNodeWarnsAboutBackupsInItsDataDirectory(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	n := startNodeWith(t, nil, "--name", "n1", "--addr", wiretest.Addrs(t, 1)[0], "--data", data, "--backup-to", data)
	n.AwaitLine(t, "is inside the data directory")
}
