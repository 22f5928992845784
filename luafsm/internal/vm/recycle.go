package vm

import "github.com/syncsh/syncsh/luafsm/state"

// recycledTraversalsMax limits the traversals that a Thread keeps to 5 KiB.
const recycledTraversalsMax = 16

// spareTraversals does for the iterators of a query what a state.Recycler does for its tables.
type spareTraversals struct {
	all   []*traversal
	used  int // the others refer to nothing but themselves
	limit int // 0 except between StartRecycling and Recycle
}

// take returns a traversal without a table.
func (s *spareTraversals) take() *traversal {
	if s.used == s.limit {
		return allocateTraversal()
	}
	if s.used == len(s.all) {
		s.all = append(s.all, allocateTraversal())
	}
	s.used++
	return s.all[s.used-1]
}

// StartRecycling makes x reuse the memory of tables and iterators, until Recycle. It must have no transaction meanwhile.
func (x *Thread) StartRecycling(tables *state.Recycler) {
	x.Store.StartRecycling(tables)
	if !x.Store.NoFastPaths {
		x.traversals.limit = recycledTraversalsMax
	}
}

// Recycle ends the life of the tables and iterators that x has created since StartRecycling.
func (x *Thread) Recycle() {
	x.Store.Recycle()
	s := &x.traversals
	for _, it := range s.all[:s.used] {
		it.progress = progress{}
	}
	s.used = 0
	s.limit = 0
}
