package piece

import (
	"sort"
	"sync"

	"github.com/syncsh/syncsh/raft"
)

// entryOverhead is the memory that a buffered entry takes beside its data, with the slack of the slice.
const entryOverhead = 160

// A Buffer holds the latest entries that a node has applied, so all of them are committed. It never
// makes the applier wait for a reader: at its limit, it drops the oldest entries. It is safe for
// concurrent use.
type Buffer struct {
	mu       sync.Mutex
	limit    int64
	base     uint64    // the entries follow this index
	baseTerm raft.Term // of the entry that ends at base; 0 if it is unknown
	entries  []buffered
	added    int64 // bytes, since the start
}

type buffered struct {
	raft.Entry
	digest [16]byte
	offset int64 // Buffer.added before this entry
}

// NewBuffer returns a buffer of limit bytes. The latest entry is kept even if it is larger.
func NewBuffer(limit int64) *Buffer { return &Buffer{limit: limit} }

// Limit returns the argument of NewBuffer.
func (b *Buffer) Limit() int64 { return b.limit }

// Note records the applier's index and digest after it has applied e. If the index is not the end of
// the next entry, the state has come from a snapshot, and the buffer starts over.
func (b *Buffer) Note(e raft.Entry, index raft.Index, digest [16]byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch last := b.last(); {
	case uint64(index) == last:
	case e.Index == index && uint64(e.First()) == last+1:
		b.entries = append(b.entries, buffered{e, digest, b.added})
		b.added += int64(len(e.Data)) + entryOverhead
		for len(b.entries) > 1 && b.added-b.entries[0].offset > b.limit {
			b.dropFirst()
		}
	default:
		b.base = uint64(index)
		b.baseTerm = 0
		b.entries = nil
	}
}

// Release drops the entries up to an index.
func (b *Buffer) Release(index uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.entries) > 0 && uint64(b.entries[0].Index) <= index {
		b.dropFirst()
	}
}

func (b *Buffer) dropFirst() {
	b.base = uint64(b.entries[0].Index)
	b.baseTerm = b.entries[0].Term
	b.entries[0] = buffered{}
	b.entries = b.entries[1:]
}

func (b *Buffer) last() uint64 {
	if n := len(b.entries); n > 0 {
		return uint64(b.entries[n-1].Index)
	}
	return b.base
}

func (b *Buffer) after(index uint64) []buffered {
	return b.entries[sort.Search(len(b.entries), func(i int) bool { return uint64(b.entries[i].Index) > index }):]
}

// Range returns the indexes (base, applied] that the buffer holds.
func (b *Buffer) Range() (base, applied uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.base, b.last()
}

// BytesAfter returns the memory that the entries after an index take.
func (b *Buffer) BytesAfter(index uint64) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	if rest := b.after(index); len(rest) > 0 {
		return b.added - rest[0].offset
	}
	return 0
}

// Entries returns the entries that end in (after, last], and the digest after the final one. It stops
// once they have bytesMax. ok is false if the first of them has been dropped.
func (b *Buffer) Entries(after, last uint64, bytesMax int64) (entries []raft.Entry, digest [16]byte, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if after < b.base {
		return nil, digest, false
	}
	rest := b.after(after)
	rest = rest[:sort.Search(len(rest), func(i int) bool {
		return uint64(rest[i].Index) > last || rest[i].offset-rest[0].offset >= bytesMax
	})]
	entries = make([]raft.Entry, len(rest))
	for i := range rest {
		entries[i] = rest[i].Entry
		digest = rest[i].digest
	}
	return entries, digest, true
}

// ProvesCommitted reports whether e precedes the last dropped entry in the log of one leader. The commit
// index on a disk lags, so it may not show that yet.
func (b *Buffer) ProvesCommitted(e raft.Entry) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return e.Term == b.baseTerm && uint64(e.Index) <= b.base
}
