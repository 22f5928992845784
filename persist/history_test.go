package persist

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/raft"
)

// historyMember uses a data directory as a cluster member would: it appends 100-byte entries and
// takes snapshots. The tests use it to fill the history, which is the archive of log segments and
// snapshots that compaction would otherwise delete.
type historyMember struct {
	t         *testing.T
	fs        FS
	d         *Dir
	lastIndex raft.Index
}

func newHistoryMember(t *testing.T, fs FS, o Options) *historyMember {
	t.Helper()
	o.FS, o.SegmentBytes, o.Sync = fs, cmp.Or(o.SegmentBytes, 4096), true
	d, err := Open("n", o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	if err := d.SetIdentity(Identity{NodeID: 7, Name: "n"}); err != nil {
		t.Fatal(err)
	}
	rec, err := d.Load()
	if err != nil {
		t.Fatal(err)
	}
	k := &historyMember{t: t, fs: fs, d: d}
	if rec.Snapshot != nil {
		k.lastIndex = rec.Snapshot.Index
	}
	if n := len(rec.Entries); n > 0 {
		k.lastIndex = rec.Entries[n-1].Index
	}
	return k
}

func (k *historyMember) appendEntries(n int) {
	k.t.Helper()
	for range n {
		k.lastIndex++
		e := raft.Entry{Index: k.lastIndex, Term: 1, Span: 1, Kind: raft.EntryBatch, Data: bytes.Repeat([]byte{byte(k.lastIndex)}, 100)}
		err := k.d.Append(raft.Save{HardState: &raft.HardState{Term: 1, Commit: k.lastIndex - 1}, Entries: []raft.Entry{e}})
		if err == nil {
			err = k.d.Sync()
		}
		if err != nil {
			k.t.Fatal(err)
		}
	}
}

// snapshot takes a snapshot of about size bytes and compacts the log.
func (k *historyMember) snapshot(size int) {
	k.t.Helper()
	w, err := k.d.CreateSnapshot(k.lastIndex, 1, raft.Configuration{})
	if err != nil {
		k.t.Fatal(err)
	}
	// Write pseudo-random bytes, so that the snapshot does not compress.
	for i := range size / 8 {
		x := uint64(i+1) * 0x9e3779b97f4a7c15
		x ^= x >> 29
		x *= 0xbf58476d1ce4e5b9
		var b [8]byte
		for j := range b {
			b[j] = byte(x >> (8 * j))
		}
		w.Write(b[:]) // Finish reports any error
	}
	if _, err := w.Finish(); err != nil {
		k.t.Fatal(err)
	}
	if err := k.d.Compact(k.lastIndex); err != nil {
		k.t.Fatal(err)
	}
}

// checkReadable checks that all entries after the given index can be read from the log and its
// history. It returns the available snapshots.
func (k *historyMember) checkReadable(after raft.Index) []raft.SnapshotMeta {
	k.t.Helper()
	p, err := OpenPast("n", k.fs)
	if err != nil {
		k.t.Fatal(err)
	}
	next := after
	err = p.Entries(after, func(e raft.Entry, committed bool) error {
		if next++; e.Index != next || e.Data[0] != byte(next) || committed != (next < k.lastIndex) {
			k.t.Fatalf("entry %d, committed %v, want %d of %d", e.Index, committed, next, k.lastIndex)
		}
		return nil
	})
	if err != nil || next != k.lastIndex {
		k.t.Fatalf("entries up to %d of %d: %v", next, k.lastIndex, err)
	}
	return p.Snapshots
}

func TestHistoryKeepsAll(t *testing.T) {
	k := newHistoryMember(t, NewMemFS(), Options{History: History{Bytes: 1 << 30}})
	for range 10 {
		k.appendEntries(100)
		k.snapshot(100)
	}
	if s := k.checkReadable(0); len(s) != 10 {
		t.Errorf("%d snapshots of 10: all are smaller than the log between them", len(s))
	}
	k.d.Close()
	// Reopen the directory without the History option. The existing history must be kept, but
	// compacted segments are no longer added to it. This leaves a gap between the end of the
	// history and the start of the log.
	k = newHistoryMember(t, k.fs, Options{})
	k.checkReadable(0)
	for range 3 {
		k.appendEntries(100)
		k.snapshot(100)
	}
	p, err := OpenPast("n", k.fs)
	if err != nil {
		t.Fatal(err)
	}
	last, gaps := raft.Index(0), 0
	err = p.Entries(0, func(e raft.Entry, _ bool) error {
		if e.Index != last+1 {
			gaps++
			if last < 800 {
				t.Errorf("the log goes on at %d behind %d", e.Index, last)
			}
		}
		last = e.Index
		return nil
	})
	if err != nil || last != k.lastIndex || gaps != 1 {
		t.Errorf("read up to %d of %d with %d gaps: %v", last, k.lastIndex, gaps, err)
	}
}

func TestHistoryThinsSnapshots(t *testing.T) {
	k := newHistoryMember(t, NewMemFS(), Options{History: History{Bytes: 1 << 30}})
	for range 20 {
		k.appendEntries(50) // about 8 KB of log
		k.snapshot(20_000)
	}
	snapshots := k.checkReadable(0)
	kept, log := 0, int(snapshots[len(snapshots)-3].Index)*160
	for _, s := range snapshots[:len(snapshots)-2] {
		kept += int(s.Bytes)
	}
	if kept > log || kept < log/4 {
		t.Errorf("%d snapshots of %d bytes are kept in the history, the log between them has about %d", len(snapshots)-2, kept, log)
	}
}

// TestHistoryKeepsInstalledSnapshot checks that the history keeps a snapshot from another member or
// a backup, even after a restart, because replaying the log can't reproduce it.
func TestHistoryKeepsInstalledSnapshot(t *testing.T) {
	for _, c := range []struct{ entriesBefore, restartAfterSnapshot int }{{10, 0}, {10, 1}, {10, 2}, {10, 3}, {0, 1}, {300, 1}} {
		t.Run(fmt.Sprintf("%d entries before, restart behind snapshot %d", c.entriesBefore, c.restartAfterSnapshot), func(t *testing.T) {
			o := Options{History: History{Bytes: 1 << 30}}
			k := newHistoryMember(t, NewMemFS(), o)
			k.appendEntries(c.entriesBefore)
			k.lastIndex = 5000
			k.snapshot(100_000) // stands in for a snapshot received from another member
			meta := k.d.newestSnapshot()
			must(t, k.d.Append(raft.Save{Reset: &meta}))
			for i := range 6 {
				k.appendEntries(40) // enough entries to fill more than one segment
				k.snapshot(100_000)
				if i+1 == c.restartAfterSnapshot {
					must(t, k.d.Close())
					k = newHistoryMember(t, k.fs, o)
				}
			}
			if s := k.checkReadable(5000); s[0].Index != 5000 || len(s) != 1+snapshotsKept {
				t.Errorf("%d snapshots, the first is at %d: only one at 5000 leads to what is behind it", len(s), s[0].Index)
			}
			p, err := OpenPast("n", k.fs)
			must(t, err)
			last := raft.Index(0)
			must(t, p.Entries(0, func(e raft.Entry, _ bool) error {
				if e.Index != last+1 && e.Index != 5001 {
					t.Errorf("entry %d behind %d", e.Index, last)
				}
				last = e.Index
				return nil
			}))
		})
	}
}

// historySize returns the total size of the history's files.
func (k *historyMember) historySize() (n int64) {
	names, _ := k.fs.List("n/" + HistoryDir)
	for _, name := range names {
		f, err := k.fs.Open("n/" + HistoryDir + "/" + name)
		if err != nil {
			k.t.Fatal(err)
		}
		size, _ := f.Size()
		n += size
	}
	return n
}

func TestHistoryHasBounds(t *testing.T) {
	k := newHistoryMember(t, NewMemFS(), Options{History: History{Bytes: 50_000}})
	for range 20 {
		k.appendEntries(100)
		k.snapshot(100)
	}
	if n := k.historySize(); n > 50_000+20_000 || n < 20_000 {
		t.Errorf("%d bytes of history", n)
	}
	s := k.checkReadable(k.lastIndex - 300)
	k.checkReadable(s[0].Index) // the log is complete from the first snapshot on
}

// datedFS is a file system that derives the modification time of a snapshot from its log index: the
// further the snapshot is behind the last entry, the older it appears. Every entriesPerHour entries
// add one hour to its age.
type datedFS struct {
	*MemFS
	lastIndex      *raft.Index
	entriesPerHour int
}

func (f datedFS) ModTime(path string) (time.Time, error) {
	m, _ := parseSnapshotName(filepath.Base(path))
	_, err := f.MemFS.ModTime(path)
	return time.Now().Add(-time.Duration(*f.lastIndex-m.Index) * time.Hour / time.Duration(f.entriesPerHour)), err
}

// TestHistoryWithLargeSnapshots checks that the history stays close to its configured size or age,
// whatever the size of the snapshots.
func TestHistoryWithLargeSnapshots(t *testing.T) {
	effort.Integration(t) // slow under the race detector, and shares nothing between goroutines
	const entriesPerHour = 20
	for _, c := range []struct {
		snapshotSize int
		limits       History
		// The history must always reach back between minHours and maxHours, and the total size of
		// its files must never exceed maxBytes.
		minHours, maxHours int
		maxBytes           int64
	}{
		{60_000, History{Bytes: 100_000}, 9, 20, 220_000},
		{30_000, History{Bytes: 100_000}, 15, 30, 165_000},
		{5_000, History{Bytes: 100_000}, 15, 30, 115_000},
		{150_000, History{Bytes: 100_000}, 9, 20, 400_000}, // each snapshot is larger than the history's limit
		{150_000, History{Age: 24 * time.Hour}, 24, 31, 6 * 160_000},
		{1_000, History{Age: 24 * time.Hour}, 24, 30, 120_000},
	} {
		t.Run(fmt.Sprintf("%+v of %d bytes", c.limits, c.snapshotSize), func(t *testing.T) {
			fs := datedFS{NewMemFS(), new(raft.Index), entriesPerHour}
			k := newHistoryMember(t, fs, Options{History: c.limits})
			minHours, maxHours, maxBytes := 1000, 0, int64(0)
			for i := range 110 {
				k.appendEntries(entriesPerHour)
				*fs.lastIndex = k.lastIndex
				k.snapshot(c.snapshotSize)
				if i < 60 {
					continue
				}
				p, err := OpenPast("n", fs)
				must(t, err)
				from := raft.Index(0)
				if !p.hasEntry(1) {
					from = p.Snapshots[0].Index
				}
				hours := int(k.lastIndex-from) / entriesPerHour
				minHours, maxHours, maxBytes = min(minHours, hours), max(maxHours, hours), max(maxBytes, k.historySize())
			}
			k.checkReadable(k.checkReadable(k.lastIndex - 1)[0].Index)
			if minHours < c.minHours || maxHours > c.maxHours || maxBytes > c.maxBytes {
				t.Errorf("%d to %d hours can be asked, want %d to %d; up to %d bytes, want %d", minHours, maxHours, c.minHours, c.maxHours, maxBytes, c.maxBytes)
			}
		})
	}
}

// TestHistoryIsRemovedWhileRead checks that a reader is told to retry if the history is removed during the
// read.
func TestHistoryIsRemovedWhileRead(t *testing.T) {
	k := newHistoryMember(t, NewMemFS(), Options{History: History{Bytes: 1 << 30}})
	for range 10 {
		k.appendEntries(100)
		k.snapshot(100)
	}
	p, err := OpenPast("n", k.fs)
	if err != nil {
		t.Fatal(err)
	}
	k.d.opt.History.Bytes = 1
	k.appendEntries(100)
	k.snapshot(100)
	if err := p.Entries(0, func(raft.Entry, bool) error { return nil }); err == nil || !strings.Contains(err.Error(), "try again") {
		t.Errorf("got %v", err)
	}
}

func TestHistoryExpiresByAge(t *testing.T) {
	t.Chdir(t.TempDir())
	k := newHistoryMember(t, OSFS(), Options{History: History{Age: time.Hour}})
	for range 10 {
		k.appendEntries(100)
		k.snapshot(100)
	}
	k.checkReadable(0)
	k.d.opt.History.Age = time.Nanosecond
	k.appendEntries(100)
	k.snapshot(100)
	if s := k.checkReadable(k.lastIndex - 50); len(s) > snapshotsKept+1 {
		t.Errorf("%d snapshots although all are too old", len(s))
	}
}

// TestHistoryBeginsWithASnapshot enables the history on a member whose log is already compacted.
// The oldest existing snapshot must be kept in the history, even though it is much larger than the
// log that follows. Past states are rebuilt by replaying the log from a snapshot, so the history
// needs one to start from.
func TestHistoryBeginsWithASnapshot(t *testing.T) {
	k := newHistoryMember(t, NewMemFS(), Options{})
	appendAndSnapshot := func() {
		for range 4 {
			k.appendEntries(20) // about 3 KB of log
			k.snapshot(20_000)
		}
	}
	appendAndSnapshot()
	k.d.Close()
	k = newHistoryMember(t, k.fs, Options{History: History{Bytes: 1 << 30}})
	appendAndSnapshot()
	if s := k.checkReadable(80); s[0].Index != 60 {
		t.Errorf("the history begins at %d, the older snapshot was at 60 when it was turned on", s[0].Index)
	}
}

// TestFullDiskTakesFromHistory checks that history files are deleted to make room for the log on a full disk.
func TestFullDiskTakesFromHistory(t *testing.T) {
	fs := NewMemFS()
	k := newHistoryMember(t, fs, Options{History: History{Bytes: 1 << 30}})
	for range 10 {
		k.appendEntries(100)
		k.snapshot(100)
	}
	before := k.historySize()
	fs.SetSpace(1000)
	for range 5 {
		k.appendEntries(100)
		k.snapshot(3000)
	}
	if err := k.d.Reserve(); err != nil {
		t.Error(err)
	}
	if after := k.historySize(); after >= before+50_000 {
		t.Errorf("history of %d bytes, %d before the disk was full", after, before)
	}
	if s := k.checkReadable(k.lastIndex - 100); len(s) < 2 {
		t.Errorf("%d snapshots", len(s))
	}
}

// TestSnapshotReadsNewFilesOnly checks that taking a snapshot opens about as many files with a long
// history as with a short one.
func TestSnapshotReadsNewFilesOnly(t *testing.T) {
	fs := NewMemFS()
	k := newHistoryMember(t, fs, Options{History: History{Bytes: 1 << 30}})
	countOpenedFiles := func() (n int) {
		fs.SetFault(func(_ int, op Op, path string) (int, error) {
			if op == OpOpen && strings.Contains(path, HistoryDir) {
				n++
			}
			return 0, nil
		})
		k.appendEntries(10)
		k.snapshot(100)
		return n
	}
	for range 5 {
		countOpenedFiles()
	}
	few := countOpenedFiles()
	for range 50 {
		countOpenedFiles()
	}
	if many := countOpenedFiles(); many > few+5 {
		t.Errorf("a snapshot opens %d files of a history of 50 snapshots, %d of one of 5", many, few)
	}
}

// TestHistoryMayBeDeleted checks that appending entries and taking snapshots still work if the
// history directory is repeatedly deleted, or if every operation on that directory fails.
func TestHistoryMayBeDeleted(t *testing.T) {
	fs := NewMemFS()
	k := newHistoryMember(t, fs, Options{History: History{Bytes: 1 << 30}})
	for range 10 {
		k.appendEntries(100)
		k.snapshot(100)
		fs.mu.Lock()
		delete(fs.dirs, "n/"+HistoryDir)
		fs.mu.Unlock()
	}
	k.appendEntries(50)
	k.checkReadable(k.lastIndex - 50)
	fs.SetFault(func(_ int, op Op, path string) (int, error) {
		if strings.Contains(path, HistoryDir) {
			return 0, io.ErrUnexpectedEOF
		}
		return 0, nil
	})
	for range 3 {
		k.appendEntries(100)
		k.snapshot(100)
	}
	fs.SetFault(nil)
	k.appendEntries(50)
	k.checkReadable(k.lastIndex - 50)
}

// TestHistoryThatCantBeRemoved checks that a full disk is reported as usual if history files can't
// be deleted, and that the error names the file.
func TestHistoryThatCantBeRemoved(t *testing.T) {
	fs := NewMemFS()
	k := newHistoryMember(t, fs, Options{History: History{Bytes: 1 << 30}})
	for range 10 {
		k.appendEntries(100)
		k.snapshot(100)
	}
	tries := 0
	fs.SetFault(func(_ int, op Op, path string) (int, error) {
		if op != OpRemove || !strings.Contains(path, HistoryDir) {
			return 0, nil
		}
		if tries++; tries > 10_000 {
			panic("it is tried for ever")
		}
		return 0, syscall.EPERM
	})
	fs.SetSpace(1000)
	for k.d.Space() == nil {
		k.lastIndex++
		must(t, k.d.Append(save(entry(k.lastIndex, 1, 100))))
		if err := k.d.Sync(); err != nil {
			wantErr(t, err, ErrNoSpace, "cannot remove history files: ", "000001.wal")
		}
	}
	wantErr(t, k.d.Reserve(), ErrNoSpace, "cannot remove history files: ", "000001.wal")
	fs.SetSpace(0)
	_, err := k.d.CreateSnapshot(k.lastIndex, 1, raft.Configuration{})
	wantErr(t, err, syscall.ENOSPC, "cannot remove history files: ")
	fs.SetFault(nil)
	must(t, k.d.Reserve())
	must(t, k.d.Sync())
}

// A regular file has the name of the history directory, so nothing can be moved into the history.
// Appending entries, taking snapshots and restarting must still work. Compaction must delete old
// segments instead of keeping them, or the disk would fill up.
func TestHistoryIsNotADirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	k := newHistoryMember(t, OSFS(), Options{History: History{Bytes: 1 << 30}})
	must(t, os.WriteFile(filepath.Join("n", HistoryDir), nil, 0o600))
	for range 3 {
		k.appendEntries(40)
		k.snapshot(100)
	}
	if _, err := os.Stat(filepath.Join("n", segmentName(1))); !os.IsNotExist(err) {
		t.Errorf("the first segment was not deleted: %v", err)
	}
	k.appendEntries(5)
	must(t, k.d.Close())
	if reopened := newHistoryMember(t, OSFS(), Options{History: History{Bytes: 1 << 30}}); reopened.lastIndex != k.lastIndex {
		t.Errorf("the log ends at %d after a restart, want %d", reopened.lastIndex, k.lastIndex)
	}
}

// noHistoryFS fails every move into the history, as if that were on another file system.
type noHistoryFS struct{ FS }

func (f noHistoryFS) Rename(from, to string) error {
	if filepath.Base(filepath.Dir(to)) == HistoryDir {
		return syscall.EXDEV
	}
	return f.FS.Rename(from, to)
}

// Files that can't be moved into the history are deleted, and that is reported.
func TestHistoryReportsFailedMoves(t *testing.T) {
	var failures []error
	k := newHistoryMember(t, noHistoryFS{NewMemFS()}, Options{History: History{Bytes: 1 << 30}, HistoryFailed: func(err error) { failures = append(failures, err) }})
	for range 5 {
		k.appendEntries(100)
		k.snapshot(100)
	}
	if len(failures) == 0 || failures[0] != syscall.EXDEV {
		t.Errorf("got %v, want EXDEV", failures)
	}
}

// A misdatedFS is a datedFS whose clock was a year ahead while some snapshots were written.
type misdatedFS struct {
	datedFS
	from, to raft.Index
}

func (f misdatedFS) ModTime(path string) (time.Time, error) {
	at, err := f.datedFS.ModTime(path)
	if m, _ := parseSnapshotName(filepath.Base(path)); m.Index >= f.from && m.Index <= f.to {
		at = at.AddDate(1, 0, 0)
	}
	return at, err
}

// Snapshots with a time in the future neither stop the history's expiry nor hasten it.
func TestFutureFileTimesExpire(t *testing.T) {
	const entriesPerHour = 20
	for _, snapshotSize := range []int{1_000, 50_000} {
		fs := misdatedFS{datedFS{NewMemFS(), new(raft.Index), entriesPerHour}, 10 * entriesPerHour, 11 * entriesPerHour}
		k := newHistoryMember(t, fs, Options{History: History{Age: 12 * time.Hour}})
		for hour := 1; hour <= 45; hour++ {
			k.appendEntries(entriesPerHour)
			*fs.lastIndex = k.lastIndex
			k.snapshot(snapshotSize)
			if hour < 20 {
				continue
			}
			oldest := k.checkReadable(k.lastIndex - 1)[0].Index
			if kept := hour - int(oldest)/entriesPerHour; kept < 12 || kept > 18 {
				t.Fatalf("snapshots of %d bytes: after %d hours the history has %d, want 12 to 18", snapshotSize, hour, kept)
			}
		}
	}
}
