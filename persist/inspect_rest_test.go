package persist

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/iotest"

	"github.com/syncsh/syncsh/raft"
)

// CheckHistory must detect a flipped bit in any segment or snapshot in the history directory. The
// test corrupts one byte at a time: every byte in the release tier, and otherwise a sample (see
// corruptionStep). The test also deletes one segment, to check that corruption is detected in the
// segment before such a gap too.
func TestCheckHistoryFindsEveryFlip(t *testing.T) {
	fs := NewMemFS()
	k := newHistoryMember(t, fs, Options{History: History{Bytes: 1 << 30}})
	for range 5 {
		k.appendEntries(30)
		k.snapshot(64)
	}
	history := filepath.Join("n", HistoryDir)
	if err := errors.Join(k.d.Close(), fs.Remove(filepath.Join(history, segmentName(2)))); err != nil {
		t.Fatal(err)
	}
	c, err := Inspect("n", InspectOptions{FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	h, err := c.CheckHistory()
	if err != nil || h.Segments < 2 || h.Snapshots == 0 || len(h.Damage) > 0 || len(h.Gaps) != 1 {
		t.Fatalf("an intact history with one gap: %+v, %v", h, err)
	}
	names, err := fs.List(history)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		name = filepath.Join(HistoryDir, name)
		content, err := c.ReadNote(name)
		if err != nil {
			t.Fatal(err)
		}
		f, err := fs.Open(filepath.Join("n", name))
		if err != nil {
			t.Fatal(err)
		}
		for at := len(bytes.TrimRight(content, "\x00")) - 1; at >= 0; at -= corruptionStep() {
			f.WriteAt([]byte{content[at] ^ 0x10}, int64(at))
			if h, err := c.CheckHistory(); err != nil || len(h.Damage) != 1 || h.Damage[0].(*DamageError).File != name {
				t.Fatalf("%s@%d: %v, %v", name, at, h.Damage, err)
			}
			f.WriteAt(content[at:at+1], int64(at))
		}
		f.Close()
	}
}

// When a snapshot is read from a stream, a truncated file is reported as corrupt. A download that
// ends early is an error too, but must not be reported as corruption, because the file may be
// intact.
func TestSnapshotStream(t *testing.T) {
	file := filepath.Join(t.TempDir(), "b.snap")
	_, err := WriteSnapshotFile(file, raft.SnapshotMeta{Index: 5, Term: 1}, func(w io.Writer) error {
		_, err := io.WriteString(w, "the state")
		return err
	})
	content, readErr := os.ReadFile(file)
	if err := errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	read := func(received, size int) ([]byte, error) {
		r, err := OpenSnapshotStream(io.NopCloser(iotest.OneByteReader(bytes.NewReader(content[:received]))), int64(size), "b.snap")
		if err != nil {
			return nil, err
		}
		defer r.Close()
		return io.ReadAll(r)
	}
	if state, err := read(len(content), len(content)); err != nil || string(state) != "the state" {
		t.Errorf("the whole file: %q, %v", state, err)
	}
	for n := range len(content) {
		if _, err := read(n, n); !errors.Is(err, ErrDamage) {
			t.Errorf("a file truncated to %d bytes: %v", n, err)
		}
		if _, err := read(n, len(content)); err == nil || errors.Is(err, ErrDamage) {
			t.Errorf("a download that ends after %d bytes: %v", n, err)
		}
	}
}

// A history directory that is a link to a missing volume is reported as unchecked.
func TestCheckHistoryNamesABrokenLink(t *testing.T) {
	path := t.TempDir()
	d, err := Open(path, Options{})
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(d.SetIdentity(Identity{NodeID: 7, Name: "n"}), d.Close(), os.Symlink("gone", filepath.Join(path, HistoryDir)))
	if err != nil {
		t.Fatal(err)
	}
	c, err := Inspect(path, InspectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if h, err := c.CheckHistory(); err != nil || len(h.Unchecked) != 1 || h.Unchecked[0] != HistoryDir {
		t.Errorf("got %+v, %v; want %s unchecked", h, err, HistoryDir)
	}
}
