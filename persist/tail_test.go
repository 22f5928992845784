package persist

import (
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/raft"
)

// A tailedLog is a data directory with small segments, which a test writes while a Tail reads it.
type tailedLog struct {
	t    *testing.T
	fs   *MemFS
	dir  *Dir
	last raft.Index
}

func newTailedLog(t *testing.T) *tailedLog {
	l := &tailedLog{t: t, fs: NewMemFS()}
	var err error
	l.dir, err = Open("n", Options{FS: l.fs, SegmentBytes: 4096})
	l.must(err)
	t.Cleanup(func() { l.dir.Close() })
	l.must(l.dir.SetIdentity(Identity{NodeID: 7, Name: "n1", Cluster: strings.Repeat("ab", 16)}))
	_, err = l.dir.Load()
	l.must(err)
	return l
}

func (l *tailedLog) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// write appends entries, each of which commits the one before.
func (l *tailedLog) write(entries int) {
	for range entries {
		e := raft.Entry{Index: l.last + 1, Term: 1, Span: 1, Kind: raft.EntryBatch, Data: make([]byte, 300)}
		l.must(l.dir.Append(raft.Save{HardState: &raft.HardState{Term: 1, Commit: l.last}, Entries: []raft.Entry{e}}))
		l.must(l.dir.Flush())
		l.last++
	}
}

func (l *tailedLog) tail(after raft.Index, fs FS) *Tail {
	p, err := OpenPast("n", fs)
	l.must(err)
	return p.Tail(after)
}

func (l *tailedLog) read(tail *Tail, to raft.Index) (indexes []raft.Index) {
	l.t.Helper()
	l.must(tail.Read(to, func(e raft.Entry) error {
		indexes = append(indexes, e.Index)
		return nil
	}))
	return indexes
}

// A Tail visits each entry once, up to the index that it is asked for, also in segments that were
// begun after it.
func TestTailFollowsTheLog(t *testing.T) {
	l := newTailedLog(t)
	l.write(30)
	tail, next := l.tail(20, l.fs), raft.Index(21)
	for round := range 40 {
		l.write(round % 17)
		to := l.last + 1 - raft.Index(round%4) // before the end, at it, and beyond
		var want []raft.Index
		for ; next <= min(to, l.last); next++ {
			want = append(want, next)
		}
		if got := l.read(tail, to); !slices.Equal(got, want) {
			t.Fatalf("up to %d of %d: got %v, expected %v", to, l.last, got, want)
		}
	}
}

// After a missing segment, a Tail continues with the next.
func TestTailPassesAGap(t *testing.T) {
	l := newTailedLog(t)
	l.write(50)
	l.must(l.fs.Remove("n/" + segmentName(2)))
	got := l.read(l.tail(0, l.fs), l.last)
	if len(got) == 0 || len(got) >= 50 || got[0] != 1 || got[len(got)-1] != l.last {
		t.Errorf("got %v, expected 1 to 50 with a gap", got)
	}
}
