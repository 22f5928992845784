package persist

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// A stalledDir has compacted its log, but none of its background work has run since.
type stalledDir struct {
	*Dir
	disk    *MemFS
	stalled []func()
}

func newStalledDir(t *testing.T, history History, fault Fault) *stalledDir {
	s := &stalledDir{disk: NewMemFS()}
	o := testOptions(s.disk)
	o.History = history
	s.Dir, _ = mustOpen(t, o)
	t.Cleanup(s.resume)
	fill(t, s.Dir, 1, 60, 1, 300)
	snapshot(t, s.Dir, 50, 1)
	snapshot(t, s.Dir, 60, 1)

	s.opt.Go = func(f func()) { s.stalled = append(s.stalled, f) }
	s.disk.SetFault(func(n int, op Op, path string) (int, error) {
		if op == OpRemove {
			t.Errorf("the log waited for the deletion of %s", path)
		}
		if fault != nil {
			return fault(n, op, path)
		}
		return 0, nil
	})
	must(t, s.Compact(60))
	s.disk.SetFault(nil)
	return s
}

func (s *stalledDir) resume() {
	for _, f := range s.stalled {
		f()
	}
	s.stalled = nil
}

func wantFirstSegmentGone(t *testing.T, disk FS) {
	t.Helper()
	names, err := disk.List(testPath)
	must(t, err)
	for _, name := range names {
		if strings.HasPrefix(name, segmentName(1)) {
			t.Errorf("%s remains", name)
		}
	}
}

func TestSegmentsAreDeletedInTheBackground(t *testing.T) {
	noHistoryDir := func(_ int, _ Op, path string) (int, error) {
		if filepath.Base(path) == HistoryDir {
			return 0, syscall.EACCES
		}
		return 0, nil
	}
	for _, s := range []*stalledDir{
		newStalledDir(t, History{}, nil),
		newStalledDir(t, History{Bytes: 1}, nil),
		newStalledDir(t, History{Bytes: 1}, noHistoryDir),
	} {
		s.resume()
		wantFirstSegmentGone(t, s.disk)
	}
}

func TestDeletionFinishesAfterACrash(t *testing.T) {
	s := newStalledDir(t, History{}, nil)
	s.disk.Crash(1)
	_, rec := mustOpen(t, testOptions(s.disk))
	if rec.Snapshot.Index != 60 {
		t.Errorf("recovered the snapshot at %d, want 60", rec.Snapshot.Index)
	}
	wantFirstSegmentGone(t, s.disk)
}

// The disk fills up before the old segments have been deleted. The log takes their space at once.
func TestFullDiskDoesNotWaitForTheBackground(t *testing.T) {
	s := newStalledDir(t, History{}, nil)
	s.disk.SetSpace(0)
	fill(t, s.Dir, 61, 85, 1, 300)
	wantFirstSegmentGone(t, s.disk)
}
