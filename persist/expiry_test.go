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

// truncateAcrossSegments leaves two segments that end at indexes which the log will not reach again
// for a long time, as on a deposed leader. It returns the number of the next, which truncates them.
func (k *historyMember) truncateAcrossSegments() uint64 {
	k.appendEntries(3)
	committed := k.lastIndex
	for range 2 {
		k.lastIndex++
		must(k.t, k.d.Append(save(raft.Entry{Index: k.lastIndex + 99, Term: 1, Span: 100, Kind: raft.EntryBatch})))
		k.lastIndex += 99
		must(k.t, k.d.Sync())
		must(k.t, k.d.Roll())
	}
	must(k.t, k.d.Append(raft.Save{Truncate: true, TruncateTo: committed}))
	k.lastIndex = committed
	return k.d.log.segments[len(k.d.log.segments)-1].number
}

// passPeriod does what an idle member does in each period of its history's age.
func (k *historyMember) passPeriod() {
	k.appendEntries(1)
	must(k.t, k.d.Roll())
	k.snapshot(100)
}

// Entries that were truncated don't keep their segment, or those after it, on an idle member's disk.
func TestTruncatedSegmentsExpire(t *testing.T) {
	for name, history := range map[string]History{"without a history": {}, "in the history": {Age: time.Nanosecond}} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			k := newHistoryMember(t, OSFS(), Options{History: history})
			truncating := k.truncateAcrossSegments()
			for range 3 {
				k.passPeriod()
			}
			p, err := OpenPast("n", k.fs)
			must(t, err)
			if oldest := p.segments[0].number; oldest <= truncating {
				t.Errorf("segment %d is still there", oldest)
			}
			k.checkReadable(k.lastIndex - 1)
		})
	}
}

// If the power fails while such segments are retired, the log may start beyond the snapshot. It loads
// all the same, even from the older snapshot.
func TestCrashWhileTruncatedSegmentsAreRetired(t *testing.T) {
	for failAt, compacted := 0, false; !compacted; failAt++ {
		for seed := range int64(8) {
			m := NewMemFS()
			k := newHistoryMember(t, m, Options{})
			k.truncateAcrossSegments()
			k.passPeriod()
			k.appendEntries(1)
			newest := writeSnapshot(t, k.d, k.lastIndex, []byte("state"))
			ops := 0
			m.SetFault(func(int, Op, string) (int, error) {
				ops++
				if ops > failAt {
					return 0, syscall.EIO
				}
				return 0, nil
			})
			compacted = k.d.Compact(k.lastIndex) == nil
			if left := len(k.d.log.segments); compacted && left != 1 {
				t.Fatalf("the compaction has left %d segments", left)
			}
			m.Crash(seed)
			m.SetFault(nil)
			withoutNewest := m.Clone()
			must(t, withoutNewest.Remove(filepath.Join("n", snapshotName(newest))))
			for _, fs := range []FS{m, withoutNewest} {
				if got := newHistoryMember(t, fs, Options{}).lastIndex; got != k.lastIndex {
					t.Fatalf("after a crash in operation %d, the log ends at %d, want %d", failAt, got, k.lastIndex)
				}
			}
		}
	}
}

// Without Options.Sync a crash may lose the truncation, so the segments before it must stay.
func TestUnsyncedTruncationRetiresNothing(t *testing.T) {
	k := newHistoryMember(t, NewMemFS(), Options{})
	k.d.opt.Sync = false
	k.truncateAcrossSegments()
	for range 3 {
		k.passPeriod()
	}
	if oldest := k.d.log.segments[0].number; oldest != 1 {
		t.Errorf("the log starts with segment %d, want 1", oldest)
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
