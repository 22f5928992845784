package state

import (
	"slices"
	"sync"
	"sync/atomic"
)

// The dump of a spilled state is long, and scattered writes meanwhile would make its version retain a node each. But a
// version that serves only one dump no longer needs what that dump has written. So the writer drops those parts of
// large tables. Writes behind the dump then retain nothing, and writes ahead of it only until it gets there.
//
//  1. Whoever comes to a large table first, the dump or a write, cuts the version's content into pieces (dump_pieces.go).
//  2. The dump reads only the pieces, and counts those that it has finished.
//  3. The writer links the pieces into the table's old contents, in the place of the original. It empties the finished
//     pieces, and subtracts from Store.retained what they kept alive.
//
// Step 3 waits for any other version that would keep the same memory. Replaced nodes are attributed to the piece of
// the key that is being written. That misplaces at most a few neighbors of the piece that the dump is reading.

// cutEntriesMin is the size of the smallest table that is cut. Its pieces take a small part of its memory.
const cutEntriesMin = 2048

// A finalDump has the state of the dump after which a version is released.
type finalDump struct {
	version    *Version
	entriesMin int
	started    atomic.Bool

	mu       sync.Mutex
	tables   map[*Table]*pieces
	advanced []*pieces // those with progress that the writer has not seen; may have duplicates
	cutBytes int64     // the memory of the pieces that Store.retained doesn't include yet

	// These fields belong to the writer.
	waiting []*pieces // those with finished pieces that other versions keep
	writing *pieces   // those of the table whose trees are being written, or nil
	key     key       // where that table is being written, or noKey
}

// PublishForDump is like Publish, for a version whose only use is one call of Dump. If the state spills, such a
// version retains far less, because it drops what that call has written.
func (s *Store) PublishForDump() *Version {
	s.dropReleasedVersions()
	if !s.spiller.active || s.final != nil {
		return s.Publish()
	}
	s.changed = true // no reader may share the version
	v := s.Publish()
	s.changed = true
	s.final = &finalDump{version: v, entriesMin: int(min(cutEntriesMin, s.spiller.room)), tables: map[*Table]*pieces{}}
	v.final = s.final
	return v
}

// isLarge reports whether the version's content of t is large enough to be cut. f may be nil.
func (f *finalDump) isLarge(t *Table) bool {
	if f == nil {
		return false
	}
	c := t.at(f.version)
	return c.wide && c.count() >= f.entriesMin
}

// piecesOf returns the pieces of t, or nil if t is dumped as a whole. f may be nil.
func (f *finalDump) piecesOf(t *Table) *pieces {
	if !f.isLarge(t) {
		return nil
	}
	f.mu.Lock()
	p, known := f.tables[t]
	f.mu.Unlock()
	if known {
		return p
	}
	if c := t.at(f.version); !c.interleaves() { // that may wait for the disk
		p = cutIntoPieces(t, c)
	}
	return f.add(t, p)
}

// add records the pieces of t, which may be nil, unless the other goroutine was faster. It returns the recorded ones.
func (f *finalDump) add(t *Table, p *pieces) *pieces {
	f.mu.Lock()
	defer f.mu.Unlock()
	if first, known := f.tables[t]; known {
		return first
	}
	f.tables[t] = p
	if p != nil {
		f.cutBytes += p.bytes()
	}
	return p
}

// noteWritten records that the dump has finished another piece.
func (f *finalDump) noteWritten(p *pieces) {
	p.written.Add(1)
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := len(f.advanced); n == 0 || f.advanced[n-1] != p {
		f.advanced = append(f.advanced, p)
	}
}

// The functions below run on the writer's goroutine.

// beginWriteTo attributes the nodes that are replaced until endWrite to t, at the key k.
func (s *Store) beginWriteTo(t *Table, k key) {
	f := s.final
	if f == nil {
		return
	}
	f.key = k
	f.writing = f.piecesOf(t)
	if f.writing != nil {
		s.dropWritten(f.writing)
	}
}

// writeAt changes the key of beginWriteTo.
func (s *Store) writeAt(k key) {
	if s.final != nil {
		s.final.key = k
	}
}

func (s *Store) endWrite() {
	if f := s.final; f != nil {
		f.writing, f.key = nil, noKey
	}
}

// attribute adds replaced bytes that the version sees to the piece that is being written. newest is the epoch of the
// newest version. attribute reports false if that piece has been dropped, so that the version doesn't keep the bytes.
func (f *finalDump) attribute(bytes int64, newest uint64) (kept bool) {
	if f.writing == nil || f.key == noKey {
		return true
	}
	i, ok := f.writing.pieceFor(f.key)
	switch {
	case !ok:
	case i < f.writing.dropped:
		return false
	default:
		f.writing.shares[i].bytes += bytes
		f.writing.shares[i].newest = newest
	}
	return true
}

// followDump drops the pieces that the dump has finished since the last call.
func (s *Store) followDump() {
	f := s.final
	f.mu.Lock()
	advanced, cutBytes := f.advanced, f.cutBytes
	f.advanced, f.cutBytes = nil, 0
	f.mu.Unlock()
	s.retainForDump(cutBytes)
	for _, p := range advanced {
		s.dropWritten(p)
	}
	f.waiting = slices.DeleteFunc(f.waiting, func(p *pieces) bool {
		p.listed = !s.tryToDrop(p)
		return !p.listed
	})
}

// dropWritten drops the finished pieces of a table, now or once the other versions allow it.
func (s *Store) dropWritten(p *pieces) {
	if !s.tryToDrop(p) && !p.listed {
		p.listed = true
		s.final.waiting = append(s.final.waiting, p)
	}
}

// tryToDrop drops the finished pieces of a table. It reports false if some must wait for another version.
func (s *Store) tryToDrop(p *pieces) bool {
	v, written := s.final.version, int(p.written.Load())
	if p.dropped == written || p.table.at(nil).epoch() <= v.epoch { // an unchanged table retains nothing
		return true
	}
	if s.versions[0] != v {
		return false
	}
	next := uint64(epochBound) // the epoch of the next version
	if len(s.versions) > 1 {
		next = s.versions[1].epoch
	}
	if !p.replaces {
		successor := p.table.at(nil)
		for successor.prev.Load().epoch() > v.epoch {
			successor = successor.prev.Load()
		}
		if next < successor.epoch() { // that version sees the original too
			return false
		}
		successor.prev.Store(p.content)
		p.replaces = true
	}
	for p.dropped < written && p.shares[p.dropped].newest < next {
		s.retainForDump(-p.shares[p.dropped].bytes)
		p.dropNext()
	}
	return p.dropped == written
}

// retainForDump changes the memory that only the dump's version keeps alive.
func (s *Store) retainForDump(bytes int64) {
	v := s.final.version
	v.add(share{v.epoch, bytes})
	s.retained += bytes
}
