package piece

import (
	"math"
	"testing"

	"github.com/syncsh/syncsh/raft"
)

// noteEntries applies entries of two indexes and 40 bytes each, up to an index. The digest is the index.
func noteEntries(b *Buffer, last raft.Index) {
	_, applied := b.Range()
	for i := raft.Index(applied) + 2; i <= last; i += 2 {
		b.Note(raft.Entry{Index: i, Term: 3, Span: 2, Data: make([]byte, 40)}, i, [16]byte{byte(i)})
	}
}

func checkRange(t *testing.T, b *Buffer, wantBase, wantApplied uint64) {
	t.Helper()
	if base, applied := b.Range(); base != wantBase || applied != wantApplied {
		t.Fatalf("the buffer has (%d, %d], want (%d, %d]", base, applied, wantBase, wantApplied)
	}
}

func TestBufferDropsTheOldestEntries(t *testing.T) {
	const each = 40 + entryOverhead
	b := NewBuffer(5 * each)
	noteEntries(b, 100)
	checkRange(t, b, 90, 100)
	if all, last := b.BytesAfter(0), b.BytesAfter(98); all != 5*each || last != each {
		t.Errorf("%d bytes in all, and %d in the last entry", all, last)
	}
	if _, _, ok := b.Entries(88, 100, math.MaxInt64); ok {
		t.Error("the entries after 88 are returned, although one is missing")
	}
	for _, c := range []struct {
		last     uint64
		bytesMax int64
		want     byte
	}{{100, math.MaxInt64, 100}, {96, math.MaxInt64, 96}, {100, 1, 92}, {100, each + 1, 94}} {
		entries, digest, ok := b.Entries(90, c.last, c.bytesMax)
		if !ok || entries[0].Index != 92 || entries[len(entries)-1].Index != raft.Index(c.want) || digest[0] != c.want {
			t.Errorf("%+v: got %d entries with digest %d", c, len(entries), digest[0])
		}
	}
	b.Note(raft.Entry{Index: 101, Span: 1, Data: make([]byte, 9*each)}, 101, [16]byte{})
	checkRange(t, b, 100, 101)
	b.Release(101)
	checkRange(t, b, 101, 101)
}

func TestBufferStartsOverAfterASnapshot(t *testing.T) {
	b := NewBuffer(1 << 20)
	noteEntries(b, 10)
	b.Note(raft.Entry{}, 10, [16]byte{}) // the installation has failed
	checkRange(t, b, 0, 10)
	b.Note(raft.Entry{}, 50, [16]byte{})
	b.Note(raft.Entry{Index: 12, Span: 2}, 50, [16]byte{}) // the snapshot has superseded it
	checkRange(t, b, 50, 50)
}

func TestBufferProvesOnlyEntriesOfItsTerm(t *testing.T) {
	b := NewBuffer(0)
	noteEntries(b, 10)
	for _, c := range []struct {
		entry raft.Entry
		want  bool
	}{{raft.Entry{Index: 8, Term: 3}, true}, {raft.Entry{Index: 8, Term: 2}, false}, {raft.Entry{Index: 12, Term: 3}, false}} {
		if got := b.ProvesCommitted(c.entry); got != c.want {
			t.Errorf("%+v: got %v", c.entry, got)
		}
	}
}
