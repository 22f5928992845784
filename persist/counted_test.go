package persist

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// The file system that Counted returns must report the number of bytes that each read returns.
// Wrapping it with readOnly must keep that counting, and must reject writes and removals.
func TestCounted(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte("0123456789"), 0o400); err != nil {
		t.Fatal(err)
	}
	bytesRead := 0
	f, err := readOnly(Counted(OSFS(), func(n int) { bytesRead += n })).Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	f.ReadAt(make([]byte, 4), 0) // counts four bytes
	f.ReadAt(make([]byte, 4), 8) // counts only the two bytes that exist
	if bytesRead != 6 {
		t.Errorf("%d bytes count, want 6", bytesRead)
	}
	if _, err := f.WriteAt([]byte("x"), 0); !errors.Is(err, errReadOnly) {
		t.Error(err)
	}
	if err := readOnly(Counted(OSFS(), func(int) {})).Remove(path); !errors.Is(err, errReadOnly) {
		t.Error(err)
	}
}
