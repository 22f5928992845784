package raft

import "sort"

// log holds the entries since the last compaction, in memory.
//
// A position is the last index of an entry, or base. The protocol operates only on
// positions, never on indexes inside an entry.
//
// # Log matching with spans
//
// If two logs have a position with the same index and term, they are identical up to it.
// There is one leader per term, only that leader creates the term's entries, and it never
// overwrites its own log, so (index, term) identifies one entry with one span. A follower
// accepts an entry only if First()-1 is a position that it shares with the sender (see
// checkEntries and handleAppend). The property follows by induction over positions, as in
// §3.5: the same (index, term) means the same entry and so the same First()-1, whose term
// was checked when the entry was accepted. An index that is a position in one log and
// inside an entry in another does not match, as if the terms differed. Truncation always
// starts at an entry's First(), so no entry is ever split.
//
// # Sharing
//
// Slices of entries are returned without copying. This is safe because elements are never
// modified: append writes past every returned slice, and truncate clips the capacity so
// that the next append reallocates.
type log struct {
	// base is the last compacted index. The first entry starts at base+1.
	base     Index
	baseTerm Term
	entries  []Entry
	bytes    uint64
}

func size(e *Entry) uint64 { return uint64(len(e.Data)) + entryOverhead }

func (l *log) last() Index {
	if n := len(l.entries); n > 0 {
		return l.entries[n-1].Index
	}
	return l.base
}

func (l *log) lastTerm() Term {
	if n := len(l.entries); n > 0 {
		return l.entries[n-1].Term
	}
	return l.baseTerm
}

// search returns the offset of the first entry with Index >= i, or len(l.entries).
func (l *log) search(i Index) int {
	const near = 4 // most lookups are near the tail
	hi := len(l.entries)
	for n := 0; n < near && hi > 0; n++ {
		if l.entries[hi-1].Index < i {
			return hi
		}
		hi--
	}
	return sort.Search(hi, func(k int) bool { return l.entries[k].Index >= i })
}

// term returns the term of the entry that ends at index i, or false if i is not an entry
// boundary.
func (l *log) term(i Index) (Term, bool) {
	if i == l.base {
		return l.baseTerm, true
	}
	if k := l.search(i); k < len(l.entries) && l.entries[k].Index == i {
		return l.entries[k].Term, true
	}
	return 0, false
}

// floor returns the highest entry boundary at or before i. i must be at least l.base.
func (l *log) floor(i Index) Index {
	if k := l.search(i + 1); k > 0 {
		return l.entries[k-1].Index
	}
	return l.base
}

func (l *log) after(i Index) []Entry {
	n := len(l.entries)
	return l.entries[l.search(i+1):n:n]
}

// between returns the entries in (i, j].
func (l *log) between(i, j Index) []Entry {
	if i >= j {
		return nil
	}
	to := l.search(j + 1)
	return l.entries[l.search(i+1):to:to]
}

// upTo returns the highest entry boundary <= i whose term is <= t. After a mismatch at i,
// this is the next index at which two logs may match (§3.5, skipping whole terms). It
// returns false if that index is below l.base.
func (l *log) upTo(i Index, t Term) (Index, bool) {
	if i < l.base {
		return 0, false
	}
	// Terms never decrease, so binary search applies.
	if k := sort.Search(l.search(i+1), func(k int) bool { return l.entries[k].Term > t }); k > 0 {
		return l.entries[k-1].Index, true
	}
	return l.base, l.baseTerm <= t
}

func (l *log) append(e Entry) {
	l.entries = append(l.entries, e)
	l.bytes += size(&e)
}

func (l *log) truncate(to Index) {
	k := l.search(to + 1)
	for i := range l.entries[k:] {
		l.bytes -= size(&l.entries[k+i])
	}
	l.entries = l.entries[:k:k]
}

// compact removes the entries with Index <= to. It copies the rest so that the old array
// and its data can be garbage collected.
func (l *log) compact(to Index) {
	t, ok := l.term(to)
	if !ok || to == l.base {
		return
	}
	k := l.search(to + 1)
	for i := range l.entries[:k] {
		l.bytes -= size(&l.entries[i])
	}
	l.entries = append(make([]Entry, 0, len(l.entries)-k), l.entries[k:]...)
	l.base, l.baseTerm = to, t
}

// bytesAfter returns the total size of the entries after index i. It stops counting once
// the total exceeds the limit.
func (l *log) bytesAfter(i Index, limit uint64) uint64 {
	var n uint64
	for k := l.search(i + 1); k < len(l.entries) && n <= limit; k++ {
		n += size(&l.entries[k])
	}
	return n
}
