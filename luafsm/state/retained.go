package state

import (
	"sort"

	lua "github.com/yuin/gopher-lua"
)

// What the writer replaces stays in memory while a version that sees it is held. Those
// versions are consecutive, so the bytes are booked to the newest of them, with the epoch of
// the oldest. A version that is released passes its shares on to the one before it.

// share is memory that the versions from an epoch up to the share's owner retain.
type share struct {
	from  uint64
	bytes int64
}

// Approximate sizes in memory.
const (
	wordBytes    = 8
	valueBytes   = 16
	itemBytes    = 40
	contentBytes = 96
	intNodeBytes = 112
	nodeBytes    = 352
)

// Retained estimates the memory that only held versions need. Unlike Size it depends on the
// history of this process. Only the writer may ask.
func (s *Store) Retained() int64 {
	s.reap()
	return s.retained
}

// retain books what was made in an epoch and is now replaced by a copy.
func (s *Store) retain(epoch uint64, bytes int) {
	s.retainFor(int64(bytes), func(v *Version) bool { return v.epoch >= epoch })
}

// retainFor books bytes that the writer has dropped, if any version sees them.
func (s *Store) retainFor(bytes int64, sees func(*Version) bool) {
	n := len(s.versions)
	if oldest := sort.Search(n, func(i int) bool { return sees(s.versions[i]) }); oldest < n {
		s.versions[n-1].add(share{s.versions[oldest].epoch, bytes})
		s.retained += bytes
	}
}

func (v *Version) add(more share) {
	for i := range v.shares {
		if v.shares[i].from == more.from {
			v.shares[i].bytes += more.bytes
			return
		}
	}
	v.shares = append(v.shares, more)
}

// bequeath passes on the shares of a released version, given the older ones that are held.
func (s *Store) bequeath(v *Version, older []*Version) {
	for _, sh := range v.shares {
		if n := len(older); n > 0 && older[n-1].epoch >= sh.from {
			older[n-1].add(sh)
		} else {
			s.retained -= sh.bytes
		}
	}
	v.shares = nil
}

// retainOverwritten books the strings and tables that a call has removed from the state.
func (s *Store) retainOverwritten() {
	// A node nearly always holds one version, and only briefly. To assume that it sees a short
	// string spares most writes a lookup.
	const assumedBytesMax = 1 << 10
	newest := s.versions[len(s.versions)-1]
	for i := range s.log {
		e := &s.log[i]
		if e.op != opSet {
			e.t.ownExtra().shifted = s.epoch
		}
		if text, ok := e.old.(lua.LString); ok {
			s.retainFor(int64(valueBytes+len(text)), func(v *Version) bool {
				return v == newest && len(text) <= assumedBytesMax || e.maySee(v)
			})
		} else if t, ok := TableOf(e.old); ok && t.h.parent == nil {
			s.retainFor(t.Size(), func(v *Version) bool { return t.at(v) != &noContent })
		}
		if len(e.key.s) > shapeKeyBytes && e.new == nil {
			s.retainFor(int64(len(e.key.s)), func(v *Version) bool { return e.t.at(v).get(e.key, 0) != nil })
		}
	}
}

// maySee reports whether v has the old value of e, or may have it at another position.
func (e *entry) maySee(v *Version) bool {
	c, i := e.t.at(v), e.key.index()
	return i > 0 && c.len() > 0 && e.t.rare().shifted > v.epoch || c.get(e.key, i) == e.old
}
