package persist

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/raft"
)

// windowsFS fails the test when an open file, or a directory that holds one, is renamed,
// replaced or removed. Windows refuses all of these.
type windowsFS struct {
	FS
	t    *testing.T
	open *sync.Map // maps each open *windowsFile to its path
}

type windowsFile struct {
	File
	open *sync.Map
}

func (f *windowsFile) Close() error {
	f.open.Delete(f)
	return f.File.Close()
}

func (w windowsFS) track(open func(string) (File, error), path string) (File, error) {
	f, err := open(path)
	if err != nil {
		return nil, err
	}
	tracked := &windowsFile{f, w.open}
	w.open.Store(tracked, path)
	return tracked, nil
}

func (w windowsFS) requireClosed(path string) {
	for _, open := range w.open.Range {
		if strings.HasPrefix(open.(string)+string(filepath.Separator), path+string(filepath.Separator)) {
			w.t.Errorf("%s is open", open)
		}
	}
}

func (w windowsFS) Open(path string) (File, error)   { return w.track(w.FS.Open, path) }
func (w windowsFS) Create(path string) (File, error) { return w.track(w.FS.Create, path) }

func (w windowsFS) Rename(from, to string) error {
	w.requireClosed(from)
	w.requireClosed(to)
	return w.FS.Rename(from, to)
}

func (w windowsFS) Remove(path string) error {
	w.requireClosed(path)
	return w.FS.Remove(path)
}

func TestNoOpenFileIsRenamed(t *testing.T) {
	root := t.TempDir()
	o := Options{FS: windowsFS{OSFS(), t, new(sync.Map)}, SegmentBytes: 4096, History: History{Bytes: 1 << 20}}
	start := func(name string) *Dir {
		d, err := Open(filepath.Join(root, name), o)
		must(t, err)
		t.Cleanup(func() { d.Close() })
		must(t, d.SetIdentity(Identity{NodeID: testNode, Name: "n1"}))
		_, err = d.Load()
		must(t, err)
		return d
	}
	d := start("leader")
	// Write enough to create new segments and snapshots, and to move old ones to the history.
	for i := raft.Index(1); i <= 12; i++ {
		must(t, d.Append(raft.Save{HardState: &raft.HardState{Term: 1, Commit: i}, Entries: []raft.Entry{entry(i, 1, 1500)}}))
		must(t, d.Sync())
		must(t, d.Reserve())
		if i%3 == 0 {
			must(t, d.Compact(snapshot(t, d, i, 1).Index))
		}
	}
	raw, err := d.OpenNewestRaw()
	must(t, err)
	snapshot(t, d, 12, 1) // takes a new snapshot while the previous one is open for reading

	received, err := start("follower").ReceiveSnapshot(raw.Meta)
	must(t, err)
	content, err := io.ReadAll(io.NewSectionReader(raw, 0, int64(raw.Meta.Bytes)))
	must(t, errors.Join(err, received.WriteAt(content, 0), received.Finish(), raw.Close(), d.Close()))

	self := raft.Member{ID: 9, Role: raft.Voter, Name: "n1"}
	_, err = Restore(d.file(snapshotName(raw.Meta)), filepath.Join(root, "restored"), self, testCluster, o)
	must(t, err)
	_, err = Recover(d.path, self, testCluster, o)
	must(t, err)
}

func TestCheckFiles(t *testing.T) {
	d, err := Open(t.TempDir(), Options{SegmentBytes: 4096})
	must(t, err)
	defer d.Close()
	must(t, d.SetIdentity(Identity{NodeID: testNode, Name: "n1"}))
	_, err = d.Load()
	must(t, err)
	for i := raft.Index(1); i <= 5; i++ {
		must(t, errors.Join(d.Append(save(entry(i, 1, 1500))), d.Sync()))
	}
	must(t, d.CheckFiles())

	must(t, os.Remove(d.file(segmentName(d.log.segments[0].number))))
	wantErr(t, d.CheckFiles(), ErrMissing)
	wantErr(t, d.Reserve(), ErrNoSpace)
	// A new snapshot makes the missing segment unnecessary, so the checks pass again.
	must(t, d.Compact(snapshot(t, d, 5, 1).Index))
	must(t, errors.Join(d.CheckFiles(), d.Reserve()))

	active := d.file(segmentName(d.log.segments[len(d.log.segments)-1].number))
	if err := os.Remove(active); err != nil {
		t.Skip("an open file can't be removed here")
	}
	must(t, os.WriteFile(active, nil, 0o600))
	wantErr(t, d.CheckFiles(), ErrMissing, "replaced")
}

// cp overwrites a file in place, so the name still refers to the file that the node has open.
func TestCheckFilesFindsOverwrites(t *testing.T) {
	empty := func([]byte) []byte { return nil }
	older := func(copied []byte) []byte { return copied }
	for _, c := range []struct {
		name, file string
		content    func(copied []byte) []byte
		entries    raft.Index // appended between the copy and the overwrite
	}{
		{"an older copy of the active segment", segmentName(1), older, 2},
		{"an older copy of an earlier segment", segmentName(1), older, 20},
		{"an empty active segment", segmentName(1), empty, 0},
		{"an empty earlier segment", segmentName(1), empty, 20},
		{"an empty identity", IdentityFile, empty, 0},
		{"an empty snapshot", snapshotName(raft.SnapshotMeta{Index: 1, Term: 1}), empty, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, err := Open(t.TempDir(), Options{SegmentBytes: 4096})
			must(t, err)
			defer d.Close()
			must(t, d.SetIdentity(Identity{NodeID: testNode, Name: "n1"}))
			_, err = d.Load()
			must(t, err)
			last := raft.Index(0)
			write := func() {
				last++
				must(t, errors.Join(d.Append(save(entry(last, 1, 300))), d.Sync()))
			}
			write()
			snapshot(t, d, 1, 1)
			path := d.file(c.file)
			copied, err := os.ReadFile(path)
			must(t, err)
			for range c.entries {
				write()
			}
			must(t, d.CheckFiles())

			// A new modification time alone is harmless.
			must(t, os.Chtimes(path, time.Time{}, time.Unix(1e9, 0)))
			must(t, d.CheckFiles())

			must(t, os.WriteFile(path, c.content(copied), 0o600))
			write() // a later record must not hide the gap before it
			wantErr(t, d.CheckFiles(), ErrMissing, c.file, "overwritten")
			wantErr(t, d.CheckFiles(), ErrMissing)
		})
	}
}
