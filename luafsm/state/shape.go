package state

import (
	"slices"
	"sync/atomic"
)

// shape is the sorted keys of compact contents, other than those of the sequence.
// Records with the same fields share one, so each pays only for its values.
type shape struct {
	keys    []key
	id      uint32 // sum of the hashes of keys, unless it is private
	misses  uint8  // shapes that had to be made on the way to this one
	private bool   // its keys are data that other tables are unlikely to have: it is not cached
	sparse  bool   // some of its keys may be indexes
	wide    bool   // of a layout: it has trees instead of keys
}

const (
	shapeKeysMax  = nodeMax // they are searched linearly, and widen puts them in one node
	shapeKeyBytes = 64      // longer keys are data, not field names
	// shapeMissesMax ends the making of shapes for a small map whose keys come
	// and go: nothing would share them, and a tree is cheaper to change.
	shapeMissesMax = shapeKeysMax + 16
	shapeWays      = 4
	// smallKeysMax bounds the keys of a private or sparse shape. Trees for so few would
	// take more memory than their table counts against the quota.
	smallKeysMax = 8
	// shapeIndexMax is the largest index that is taken for a field name.
	shapeIndexMax = 64
)

// noKeys is the layout of empty tables and plain lists.
var noKeys layout

// shapes caches recent shapes by id, for all stores of the process. It only saves
// memory: a shape that is evicted lives on in its tables, and no result or charge
// depends on which of two equal shapes a table has.
var shapes [1024][shapeWays]atomic.Pointer[layout]

// find is the position of k, -1 if it isn't there.
func (s *shape) find(k key) int {
	for j := range s.keys {
		if s.keys[j].same(k) {
			return j
		}
	}
	return -1
}

// toggled is the layout without k, which is at j, or with it if j is -1; and the
// position of k. The layout is nil if the keys don't suit a shape.
func (s *shape) toggled(k key, j int) (*layout, int) {
	next, added, rest := *s, 0, j+1
	switch {
	case j >= 0 && len(s.keys) == 1:
		return &noKeys, j
	case j < 0 && (len(s.keys) == shapeKeysMax || k.isRef()):
		return nil, 0
	case j < 0:
		for j = len(s.keys); j > 0 && k.less(s.keys[j-1]); j-- {
		}
		i := k.index()
		added, rest, next.sparse = 1, j, s.sparse || i > 0
		next.private = s.private || len(k.s) > shapeKeyBytes || i > shapeIndexMax
	}
	before, after := s.keys[:j], s.keys[rest:]
	n := j + added + len(after)
	if !next.private {
		next.id += uint32(k.hash()) * uint32(2*added-1)
		for w := range shapeWays {
			l := shapes[next.id%uint32(len(shapes))][w].Load()
			if l != nil && l.id == next.id && len(l.keys) == n &&
				slices.EqualFunc(l.keys[:j], before, key.same) && slices.EqualFunc(l.keys[j+added:], after, key.same) &&
				(added == 0 || l.keys[j].same(k)) {
				return l, j
			}
		}
		next.misses++
		next.private = next.misses > shapeMissesMax
	}
	if n > smallKeysMax && (next.private || next.sparse) {
		return nil, 0
	}
	l := newLayout(next, n)
	copy(l.keys, before)
	copy(l.keys[j+added:], after)
	if added > 0 {
		l.keys[j] = k
	}
	if !l.private {
		ways := &shapes[l.id%uint32(len(shapes))]
		for w := shapeWays - 1; w > 0; w-- {
			ways[w].Store(ways[w-1].Load())
		}
		ways[0].Store(l)
	}
	return l, j
}

// newLayout returns a compact layout like s with n keys that are yet to be set.
func newLayout(s shape, n int) *layout {
	if n != 1 {
		s.keys = make([]key, n)
		return &layout{shape: s}
	}
	both := &struct { // fills one allocation class, where two objects would not
		layout
		key [1]key
	}{}
	s.keys = both.key[:]
	both.shape = s
	return &both.layout
}
