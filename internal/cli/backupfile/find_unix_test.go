//go:build unix

package backupfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A directory that can't be listed, or whose files can't be examined, must not pass for one without backups.
func TestUnreadableDirectoryIsReported(t *testing.T) {
	// Root is refused too if a file's path is too long, as it is in this directory.
	deep := t.TempDir()
	for len(deep) < 8192 && os.Mkdir(filepath.Join(deep, strings.Repeat("d", 100)), 0o700) == nil {
		deep = filepath.Join(deep, strings.Repeat("d", 100))
	}
	root, err := os.OpenRoot(deep)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	if err := root.WriteFile(strings.Repeat("f", 200)+".snap", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	causes := map[string]string{deep: "name too long"}
	if os.Geteuid() != 0 {
		closed := filepath.Join(t.TempDir(), "closed")
		if err := os.Mkdir(closed, 0); err != nil {
			t.Fatal(err)
		}
		causes[closed] = "permission denied"
	}
	for dir, cause := range causes {
		if _, err := Find(t.Context(), dir, nil, nil); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("Find: got %v, want %q", err, cause)
		}
		if _, err := OpenDestination(t.Context(), dir, Reading{}); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("OpenDestination: got %v, want %q", err, cause)
		}
	}
}
