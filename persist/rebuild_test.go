package persist

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/raft"
)

const (
	oldCluster = "0123456789abcdef0123456789abcdef"
	newCluster = "fedcba9876543210fedcba9876543210"
)

var oldConfig = raft.Configuration{Members: []raft.Member{
	{ID: 1, Role: raft.Voter, Name: "a"}, {ID: 2, Role: raft.Voter, Name: "b"}, {ID: 3, Role: raft.Voter, Name: "c"}}}

// makeOldMemberDir creates a directory for member 1 with a snapshot at index 10, entries 11 to 20,
// and commit index 15.
func makeOldMemberDir(t *testing.T, dir string) {
	t.Helper()
	d, err := Open(dir, Options{Sync: true})
	must(t, err)
	defer d.Close()
	must(t, d.SetIdentity(Identity{NodeID: 1, Name: "a", Cluster: oldCluster}))
	_, err = d.Load()
	must(t, err)
	w, err := d.CreateSnapshot(10, 2, oldConfig)
	must(t, err)
	_, err = w.Write([]byte("the state"))
	must(t, err)
	meta, err := w.Finish()
	must(t, err)
	must(t, d.Append(raft.Save{HardState: &raft.HardState{Term: 3, Vote: 2, Commit: 15}, Reset: &meta}))
	for i := raft.Index(11); i <= 20; i++ {
		must(t, d.Append(raft.Save{Entries: []raft.Entry{{Index: i, Term: 3, Span: 1, Kind: raft.EntryBatch, Data: []byte{byte(i)}}}}))
		must(t, d.Sync())
	}
	must(t, os.WriteFile(filepath.Join(dir, "async"), []byte("boot"), 0o600))
}

// checkRebuiltDir checks a directory that Recover or Restore has written. The directory must have a
// new node ID and cluster ID, the state from makeOldMemberDir's snapshot, and wantEntries log
// entries. Its configuration must equal wantConfig, unless wantConfig is empty.
func checkRebuiltDir(t *testing.T, dir string, wantEntries int, wantConfig raft.Configuration) {
	t.Helper()
	d, err := Open(dir, Options{Sync: true})
	must(t, err)
	defer d.Close()
	if id := d.Identity(); id.NodeID == 1 || id.Cluster != newCluster || id.Name != "a" {
		t.Fatalf("identity %+v", id)
	}
	rec, err := d.Load()
	must(t, err)
	if rec.Snapshot == nil || rec.Snapshot.Index != 10 || len(rec.Snapshot.Config.Members) != 1 || len(rec.Entries) != wantEntries {
		t.Fatalf("snapshot %+v and %d entries", rec.Snapshot, len(rec.Entries))
	}
	r, err := d.OpenSnapshot(*rec.Snapshot)
	must(t, err)
	defer r.Close()
	var b bytes.Buffer
	if _, err := b.ReadFrom(r); err != nil || b.String() != "the state" {
		t.Fatalf("state %q, %v", b.String(), err)
	}
	c, err := Inspect(dir, InspectOptions{Deep: true, Beside: true})
	must(t, err)
	if len(c.Damage) > 0 || len(c.Configuration().Members) != 1 || c.Configuration().Members[0].ID != d.Identity().NodeID || c.HardState.Commit != c.LastIndex() {
		t.Fatalf("damage %v, configuration %v, commit %d of %d", c.Damage, c.Configuration(), c.HardState.Commit, c.LastIndex())
	}
	if len(wantConfig.Members) > 0 && c.Configuration().String() != wantConfig.String() {
		t.Fatalf("configuration %v, want %v", c.Configuration(), wantConfig)
	}
}

// failingFS counts the operations that modify the file system. If failAt is positive, operation
// number failAt and all later ones return an error.
type failingFS struct {
	FS
	ops, failAt int
}

var errStopped = errors.New("stopped here")

func (f *failingFS) op() error {
	if f.ops++; f.failAt > 0 && f.ops >= f.failAt {
		return errStopped
	}
	return nil
}

func (f *failingFS) Rename(from, to string) error {
	if err := f.op(); err != nil {
		return err
	}
	return f.FS.Rename(from, to)
}

func (f *failingFS) Create(path string) (File, error) {
	if err := f.op(); err != nil {
		return nil, err
	}
	return f.FS.Create(path)
}

func (f *failingFS) Remove(path string) error {
	if err := f.op(); err != nil {
		return err
	}
	return f.FS.Remove(path)
}

func (f *failingFS) MkdirAll(path string) error {
	if err := f.op(); err != nil {
		return err
	}
	return f.FS.MkdirAll(path)
}

// Recover replaces the member in a data directory with a new member that has the same state. The
// test interrupts Recover at each file operation in turn. Afterwards the directory must either be
// complete, for the old member or the new one, or refuse to open. Unless the new member is already
// complete, running Recover again must finish the job (scenario 57 in raft/testdata/README.md).
func TestRecoverStopsAnywhere(t *testing.T) {
	effort.Integration(t) // slow under the race detector, and shares nothing between goroutines
	interruptions := 0
	for failAt := 1; ; failAt++ {
		dir := filepath.Join(t.TempDir(), "d")
		makeOldMemberDir(t, dir)
		f := &failingFS{FS: OSFS(), failAt: failAt}
		_, err := Recover(dir, raft.Member{ID: 8, Role: raft.Voter, Name: "a"}, newCluster, Options{FS: f})
		if err == nil {
			checkRebuiltDir(t, dir, 11, raft.Configuration{})
			break
		}
		if !errors.Is(err, errStopped) {
			t.Fatalf("stopped at operation %d: %v", failAt, err)
		}
		interruptions++
		unfinished, err := RecoveryBegun(dir, nil)
		must(t, err)
		id := raft.ID(0)
		// Open must fail while a recovery is unfinished. Otherwise a node would start with an empty
		// state.
		d, err := Open(dir, Options{})
		if unfinished {
			wantErr(t, err, ErrUnfinished, "'syncsh recover --data "+dir+" --force-new-cluster'")
		} else {
			must(t, err)
			id = d.Identity().NodeID
			must(t, d.Close())
		}
		// If the directory already has the new member's ID, Recover was interrupted only while
		// cleaning up, and the directory must be complete.
		if id == 8 {
			checkRebuiltDir(t, dir, 11, raft.Configuration{})
			continue
		}
		replaced, err := Recover(dir, raft.Member{ID: 9, Role: raft.Voter, Name: "a"}, newCluster, Options{})
		if err != nil {
			t.Fatalf("stopped at operation %d, and then: %v", failAt, err)
		}
		checkRebuiltDir(t, dir, 11, raft.Configuration{})
		for _, name := range []string{"identity", "async", "000001.wal"} {
			if _, err := os.Stat(filepath.Join(replaced, name)); err != nil {
				t.Fatalf("stopped at operation %d: the old %s is not kept: %v", failAt, name, err)
			}
		}
		if _, err := os.Stat(filepath.Join(dir, "async")); err == nil {
			t.Fatalf("stopped at operation %d: a file of the old member is left", failAt)
		}
	}
	if interruptions < 20 {
		t.Errorf("stopped at %d operations only", interruptions)
	}
}

// TestRestoreStopsAnywhere interrupts a restore at each file operation in turn. The incomplete
// directory must refuse to open. Otherwise a node would start with an empty state, and nobody would
// notice that the data is missing.
func TestRestoreStopsAnywhere(t *testing.T) {
	old := filepath.Join(t.TempDir(), "old")
	makeOldMemberDir(t, old)
	file := filepath.Join(old, snapshotName(raft.SnapshotMeta{Index: 10, Term: 2}))
	// Start at the third operation, because the first two only create directories.
	for failAt := 3; ; failAt++ {
		dir := filepath.Join(t.TempDir(), "new")
		_, err := Restore(file, dir, raft.Member{ID: 8, Role: raft.Voter, Name: "a"}, newCluster, Options{FS: &failingFS{FS: OSFS(), failAt: failAt}})
		if err == nil {
			break
		}
		// If the identity file exists, Restore was interrupted only while cleaning up, and the
		// directory must be complete.
		if _, err := os.Stat(filepath.Join(dir, IdentityFile)); err == nil {
			checkRebuiltDir(t, dir, 0, raft.Configuration{})
			continue
		}
		_, err = Open(dir, Options{})
		wantErr(t, err, ErrUnfinished, "run it again")
		if begun, err := RecoveryBegun(dir, nil); begun || err != nil {
			t.Fatalf("stopped at operation %d: a recovery has begun: %v, %v", failAt, begun, err)
		}
	}
}

// TestRestoreIsNew checks that a restored backup becomes a new member of a new cluster (scenario 57
// in raft/testdata/README.md).
func TestRestoreIsNew(t *testing.T) {
	old := filepath.Join(t.TempDir(), "old")
	makeOldMemberDir(t, old)
	file := filepath.Join(old, snapshotName(raft.SnapshotMeta{Index: 10, Term: 2}))
	self := raft.Member{ID: 8, Role: raft.Voter, Name: "a", Addr: "x:1"}
	dir := filepath.Join(t.TempDir(), "new")
	meta, err := Restore(file, dir, self, newCluster, Options{})
	if err != nil || meta.Index != 10 {
		t.Fatal(meta, err)
	}
	checkRebuiltDir(t, dir, 0, raft.Configuration{Members: []raft.Member{self}})
	if _, err := Restore(file, dir, self, newCluster, Options{}); !errors.Is(err, ErrNotEmpty) {
		t.Errorf("into a directory that is there: %v", err)
	}
}

// Whichever byte is corrupted, Inspect reaches the same verdict as Load, and modifies nothing.
func TestInspectAgreesWithLoad(t *testing.T) {
	effort.Long(t)
	dir := filepath.Join(t.TempDir(), "d")
	makeOldMemberDir(t, dir)
	c, err := Inspect(dir, InspectOptions{Deep: true})
	must(t, err)
	if len(c.Damage) > 0 || c.HardState.Commit != 15 || len(c.Entries) != 10 || c.LastIndex() != 20 {
		t.Fatalf("%+v", c)
	}
	wal := filepath.Join(dir, segmentName(1))
	whole, err := os.ReadFile(wal)
	must(t, err)
	damaged, torn := 0, 0
	for at := int64(0); at < c.Segments[0].End; at += 11 {
		b := bytes.Clone(whole)
		b[at] ^= 0x10
		if at > c.Segments[0].End-100 {
			clear(b[at:])
		}
		must(t, os.WriteFile(wal, b, 0o600))
		c, err := Inspect(dir, InspectOptions{})
		must(t, err)
		if got, err := os.ReadFile(wal); err != nil || !bytes.Equal(got, b) {
			t.Fatalf("byte %d: the file was changed (%v)", at, err)
		}
		d, err := Open(dir, Options{})
		must(t, err)
		rec, err := d.Load()
		must(t, d.Close())
		if (err != nil) != (len(c.Damage) > 0) {
			t.Fatalf("byte %d: Load says %v, Inspect %v", at, err, c.Damage)
		}
		if err != nil {
			damaged++
			var e *DamageError
			if errors.Is(c.Damage[0], ErrFormat) {
				continue // a corrupt version number is reported as a newer format
			}
			if !errors.As(c.Damage[0], &e) || e.File != segmentName(1) || e.Offset > at {
				t.Fatalf("byte %d: %v", at, c.Damage)
			}
			continue
		}
		if fmt.Sprint(rec.Torn) != fmt.Sprint(c.Torn) || len(rec.Entries) != len(c.Entries) || rec.HardState != c.HardState {
			t.Fatalf("byte %d: Load says %v and %d entries, Inspect %v and %d", at, rec.Torn, len(rec.Entries), c.Torn, len(c.Entries))
		}
		if c.Torn != nil {
			torn++
		}
	}
	if damaged == 0 || torn == 0 {
		t.Errorf("%d damaged, %d torn", damaged, torn)
	}
}

func TestReadOnlyChangesNothing(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "f")
	must(t, os.WriteFile(file, []byte("x"), 0o400))
	ro := readOnly(OSFS())
	f, err := ro.Open(file)
	must(t, err)
	defer f.Close()
	_, werr := f.WriteAt([]byte("y"), 0)
	_, cerr := ro.Create(file + "2")
	for i, err := range []error{werr, cerr, f.Truncate(0), f.Sync(), ro.Remove(file), ro.Rename(file, file+"2"), ro.MkdirAll(file + "3"), ro.SyncDir(dir)} {
		if !errors.Is(err, errReadOnly) {
			t.Errorf("change %d: %v", i, err)
		}
	}
	if l, err := ro.Lock(filepath.Join(dir, lockName)); err != nil {
		t.Error(err)
	} else if err := l.Close(); err != nil {
		t.Error(err)
	}
	if names, err := ro.List(dir); err != nil || len(names) != 1 {
		t.Errorf("%v, %v", names, err)
	}
}

// Recover must handle a corrupt snapshot in the same way as Load. If there is an older snapshot and
// the log continues from it, both must skip the corrupt snapshot. Otherwise both must fail.
func TestRecoverSkipsCorruptSnapshots(t *testing.T) {
	for _, hasOlderSnapshot := range []bool{true, false} {
		dir := t.TempDir()
		makeOldMemberDir(t, dir)
		name := snapshotName(raft.SnapshotMeta{Index: 10, Term: 2})
		good, err := os.ReadFile(filepath.Join(dir, name))
		must(t, err)
		bad := bytes.Clone(good)
		bad[len(bad)-snapshotEndBytes-blockHeadBytes-1] ^= 1 // corrupts the content; the header stays valid
		if hasOlderSnapshot {
			name = snapshotName(raft.SnapshotMeta{Index: 15, Term: 3})
		}
		must(t, os.WriteFile(filepath.Join(dir, name), bad, 0o600))
		_, err = Recover(dir, raft.Member{ID: 9, Role: raft.Voter, Name: "a"}, newCluster, Options{})
		if hasOlderSnapshot {
			must(t, err)
			checkRebuiltDir(t, dir, 11, raft.Configuration{})
		} else if !errors.Is(err, ErrDamage) {
			t.Fatalf("recovered from a log without its snapshot: %v", err)
		}
		d, err := Open(dir, Options{})
		must(t, err)
		_, err = d.Load()
		d.Close()
		if (err == nil) != hasOlderSnapshot {
			t.Fatalf("a node's start, with an older snapshot %v: %v", hasOlderSnapshot, err)
		}
	}
}
