package persist

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/raft"
)

func TestRollEndsOnlyAQuietSegment(t *testing.T) {
	k := newHistoryMember(t, NewMemFS(), Options{})
	segments := func() int { return len(k.d.log.segments) }
	k.appendEntries(1)
	must(t, k.d.Roll())
	if got := segments(); got != 2 {
		t.Fatalf("got %d segments after a roll, want 2", got)
	}
	for segments() == 2 {
		k.appendEntries(1)
	}
	must(t, k.d.Roll())
	if got := segments(); got != 3 {
		t.Fatalf("got %d segments, want 3, because one has just filled up", got)
	}
	must(t, k.d.Roll())
	if got := segments(); got != 4 {
		t.Fatalf("got %d segments after another roll, want 4", got)
	}
	k.checkReadable(0)
}

// The segments of a quiet log must not grow with each roll, since they count towards the history's size.
func TestRolledSegmentsStaySmall(t *testing.T) {
	k := newHistoryMember(t, NewMemFS(), Options{SegmentBytes: defaultSegmentBytes})
	for range 3 {
		k.appendEntries(1)
		must(t, k.d.Roll())
	}
	if got := k.d.log.size; got != firstSegmentBytes {
		t.Errorf("the segment has %d bytes, want %d", got, firstSegmentBytes)
	}
}

// A roll that finds no space must not stop a log that still has room in its segment.
func TestRollOnAFullDisk(t *testing.T) {
	m := NewMemFS()
	k := newHistoryMember(t, m, Options{})
	k.appendEntries(1)
	m.SetSpace(0)
	must(t, k.d.Roll())
	must(t, k.d.Space())
	k.appendEntries(1)
	k.checkReadable(0)
}

// Whichever operation of a roll the power fails in, the log loads with all its entries.
func TestCrashDuringRoll(t *testing.T) {
	for failAt, rolled := 0, false; !rolled; failAt++ {
		m := NewMemFS()
		k := newHistoryMember(t, m, Options{})
		k.appendEntries(3)
		ops := 0
		m.SetFault(func(int, Op, string) (int, error) {
			ops++
			if ops > failAt {
				return 0, syscall.EIO
			}
			return 0, nil
		})
		rolled = k.d.Roll() == nil
		m.Crash(int64(failAt))
		m.SetFault(nil)
		if got := newHistoryMember(t, m, Options{}).lastIndex; got != 3 {
			t.Fatalf("after a crash in operation %d, the log ends at %d, want 3", failAt, got)
		}
	}
}

// A partial snapshot holds data too. If it can't be removed at once, it must not stay until a restart.
func TestAbandonedSnapshotIsRemovedLater(t *testing.T) {
	m := NewMemFS()
	k := newHistoryMember(t, m, Options{})
	k.appendEntries(1)
	w, err := k.d.CreateSnapshot(1, 1, raft.Configuration{})
	must(t, err)
	m.SetFault(func(int, Op, string) (int, error) { return 0, syscall.EIO })
	w.Abort()
	m.SetFault(nil)
	hasPartial := func() bool {
		names, err := m.List("n")
		must(t, err)
		return slices.Contains(names, w.tmp)
	}
	if !hasPartial() {
		t.Fatal("the partial snapshot was removed despite the fault")
	}
	k.snapshot(100)
	if hasPartial() {
		t.Error("the partial snapshot is still there after the next one")
	}
}

// A file with a corrupt header has no place in the log, but its content must expire all the same.
func TestCorruptHistoryFilesExpire(t *testing.T) {
	t.Chdir(t.TempDir())
	k := newHistoryMember(t, OSFS(), Options{History: History{Age: time.Hour}})
	dir := filepath.Join("n", HistoryDir)
	must(t, os.Mkdir(dir, 0o700))
	oldSegment, oldSnapshot := segmentName(90), snapshotName(raft.SnapshotMeta{Index: 90, Term: 1})
	recent, foreign := segmentName(91), "notes.txt"
	for _, name := range []string{oldSegment, oldSnapshot, recent, foreign} {
		path := filepath.Join(dir, name)
		must(t, os.WriteFile(path, make([]byte, 4096), 0o600))
		if name != recent {
			must(t, os.Chtimes(path, time.Time{}, time.Now().Add(-2*time.Hour)))
		}
	}
	k.appendEntries(1)
	k.snapshot(100)
	got, err := k.fs.List(dir)
	must(t, err)
	if want := []string{recent, foreign}; !slices.Equal(got, want) {
		t.Errorf("the history has %v, want %v", got, want)
	}
}
