package state

// A query's tables are garbage once its result is encoded. Collecting them would cost more than the query, since
// each collection marks the whole state. So a query's private store reuses the first small tables of the query before.

const (
	// recycledMax limits the tables that a Recycler keeps, and the contents of each size. That is 64 KiB in all.
	recycledMax = 64
	// recycledRoomMax is the room of the largest content that is reused.
	recycledRoomMax = 17
)

// A Recycler keeps the memory of small tables for reuse. It refers to nothing else. The zero value is empty.
type Recycler struct {
	tables   reusable[Table]
	contents [recycledRoomMax + 1]reusable[content] // by room

	hasContents bool // any are in use, which few queries need
}

// reusable has allocations of one size. Those beyond used are zero.
type reusable[T any] struct {
	all  []*T
	used int
}

func (r *reusable[T]) take(allocate func() *T) *T {
	if r.used == recycledMax {
		return allocate()
	}
	if r.used == len(r.all) {
		r.all = append(r.all, allocate())
	}
	r.used++
	return r.all[r.used-1]
}

// StartRecycling makes s take new tables from r, until Recycle. s must have no transaction meanwhile.
func (s *Store) StartRecycling(r *Recycler) {
	if !s.NoFastPaths {
		s.recycler = r
	}
}

// Recycle ends the life of the tables that s has created since StartRecycling. None of them may be used again.
func (s *Store) Recycle() {
	r := s.recycler
	if r == nil {
		return
	}
	s.recycler = nil
	for _, t := range r.tables.all[:r.tables.used] {
		*t = Table{}
	}
	r.tables.used = 0
	if !r.hasContents {
		return
	}
	r.hasContents = false
	for room := range r.contents {
		contents := &r.contents[room]
		for _, c := range contents.all[:contents.used] {
			clear(c.vals()[:room])
			*c = content{}
		}
		contents.used = 0
	}
}

// stopRecycling leaves the tables that s has created to the garbage collector.
func (s *Store) stopRecycling() {
	if s.recycler != nil {
		*s.recycler = Recycler{}
		s.recycler = nil
	}
}

func (s *Store) allocateTable() *Table {
	if s.recycler == nil {
		return new(Table)
	}
	return s.recycler.tables.take(func() *Table { return new(Table) })
}

// newContent is like the function, but may reuse a content.
func (s *Store) newContent(epoch uint64, l *layout, n int) *content {
	if s.recycler == nil || n > recycledRoomMax {
		return newContent(epoch, l, n)
	}
	size := &sizeFor[n]
	s.recycler.hasContents = true
	return s.recycler.contents[size.room].take(size.allocate).prepare(epoch, l, size.room)
}
