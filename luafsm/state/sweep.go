package state

import "sort"

// This file frees the old contents that versions no longer see. For each old content, the oldest
// version that sees it lists its table in Version.kept. Releasing any other version can't free that
// content, so the queries that come and go during a snapshot never visit what the snapshot keeps.

// versionFrom returns the oldest held version whose epoch is at least the given one, or nil.
func (s *Store) versionFrom(epoch uint64) *Version {
	i := sort.Search(len(s.versions), func(i int) bool { return s.versions[i].epoch >= epoch })
	if i == len(s.versions) {
		return nil
	}
	return s.versions[i]
}

// keepUntilSwept arranges for Sweep to free an old content of t.
func (s *Store) keepUntilSwept(t *Table, old *content) {
	if v := s.versionFrom(old.epoch()); v != nil { // a fork has no versions
		v.kept = append(v.kept, t)
		s.newlyKept++
	}
}

// keepAllUntilSwept is like keepUntilSwept, for all the old contents that t has taken over from another table.
func (s *Store) keepAllUntilSwept(t *Table) {
	c := t.at(nil)
	s.prune(c)
	for old := c.prev.Load(); old != nil; old = old.prev.Load() {
		s.keepUntilSwept(t, old)
	}
}

// sweepStep is the number of tables that Begin or Publish sweeps after a version is
// released, which takes a few microseconds. They also sweep two tables for each content that
// the last call kept, so that sweeping keeps up with writes.
const sweepStep = 32

func (s *Store) sweepSome() {
	if s.released.Load() || len(s.unswept) > 0 {
		s.Sweep(sweepStep + 2*s.newlyKept)
	}
	s.newlyKept = 0
}

// Sweep frees the contents that were kept for versions that have since been released. It
// visits at most max tables, and reports whether work remains. Each Begin sweeps a few
// tables; an idle caller may call Sweep to do more.
func (s *Store) Sweep(max int) bool {
	s.dropReleasedVersions()
	for ; max > 0 && len(s.unswept) > 0; max-- {
		released := s.unswept[0]
		t := popFirst(&released.kept)
		if len(released.kept) == 0 {
			popFirst(&s.unswept)
		}
		s.prune(t.at(nil))
		if next := s.versionFrom(released.epoch); next != nil && t.at(next).epoch() <= released.epoch {
			next.kept = append(next.kept, t) // the next version sees the same content
		}
	}
	return len(s.unswept) > 0
}

// sweepBacklog returns the number of tables that Sweep has yet to visit. Sweep visits those tables
// before any that later releases add.
func (s *Store) sweepBacklog() (tables int) {
	for _, v := range s.unswept {
		tables += len(v.kept)
	}
	return tables
}

// popFirst removes and returns the first element of a queue. It frees a queue that is then empty.
func popFirst[T any](queue *[]*T) *T {
	first := (*queue)[0]
	(*queue)[0] = nil
	*queue = (*queue)[1:]
	if len(*queue) == 0 {
		*queue = nil
	}
	return first
}

// prune unlinks c's older contents if no version sees them. A content p that was replaced
// by q is visible to versions with epochs from p.epoch to q.epoch-1.
func (s *Store) prune(c *content) {
	i := len(s.versions) // versions[i:] see a newer content
	for q := c; ; {
		for i > 0 && s.versions[i-1].epoch >= q.epoch() {
			i--
		}
		p := q.prev.Load()
		for p != nil && (i == 0 || s.versions[i-1].epoch < p.epoch()) {
			p = p.prev.Load()
		}
		if p != q.prev.Load() {
			q.prev.Store(p)
		}
		if p == nil {
			return
		}
		q = p
	}
}
