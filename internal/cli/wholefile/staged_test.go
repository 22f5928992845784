package wholefile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// A file that appears while a backup is being written is not replaced.
func TestCreateStagedKeepsALateFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "same.snap")
	err := CreateStaged(path, func(tmp string) error {
		return errors.Join(os.WriteFile(path, []byte("theirs"), 0o600), os.WriteFile(tmp, []byte("ours"), 0o600))
	})
	if content, _ := os.ReadFile(path); !errors.Is(err, os.ErrExist) || string(content) != "theirs" {
		t.Errorf("error %v, content %q", err, content)
	}
}

// A backup is written to a temporary file, and the function nameNew then gives that file its final
// name. That step must work even on a file system without hard links, and must never overwrite an
// existing file.
func TestNameNew(t *testing.T) {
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
			if b, err := os.ReadFile(path); err != nil || (string(b) != "new" && want == nil) || (string(b) != "old" && want != nil) {
				t.Errorf("%s: the file reads %q, %v", name, b, err)
			}
			if err := errors.Join(os.Remove(path), os.WriteFile(path, []byte("old"), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
}
