package state

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// A cold leaf of the tree of indexes is like that of cold_leaf.go. Its overlay is its keys and vals.

// appendCells appends the entries that the leaf n has in memory.
func (n *intNode) appendCells(cells []cell) []cell {
	for j, w := range n.vals {
		cells = append(cells, cell{n: indexKey(n.key(j)).n, val: w})
	}
	return cells
}

// intLeafOf returns an ordinary leaf with the given cells, of which there must be at least one.
func intLeafOf(cells []cell) *intNode {
	n := &intNode{first: cells[0].key().index(), count: len(cells), vals: make([]word, len(cells))}
	if last := cells[len(cells)-1].key().index(); last-n.first >= len(cells) {
		n.keys = make([]int, len(cells))
	}
	for j := range cells {
		n.vals[j] = cells[j].val
		if n.keys != nil {
			n.keys[j] = cells[j].key().index()
		}
	}
	return n
}

// decodedPart returns an ordinary leaf with the entries in part i of the cold leaf n. It must not be written.
func (n *intNode) decodedPart(i int) *intNode {
	e := n.cold.part(i).page
	p := e.spill.cache.get(e.id)
	if p == nil || p.ints == nil {
		var cells []cell
		cells, p = e.decode()
		p.ints = intLeafOf(cells)
		e.spill.cache.put(p)
	}
	if len(n.vals) == 0 {
		return p.ints
	}
	var held, stored, all [intsMax]cell
	overlay := n.cold.overlayOf(i, n.appendCells(held[:0]))
	return intLeafOf(appendMerged(all[:0], p.ints.appendCells(stored[:0]), overlay))
}

// getCold is get for a cold leaf.
func (n *intNode) getCold(i int) lua.LValue {
	if j, ok := slices.BinarySearch(n.keys, i); ok {
		return n.vals[j].value()
	}
	if i < n.first {
		return nil
	}
	k := indexKey(i)
	in := n.cold.part(n.cold.partFor(k))
	p := in.page.load()
	if j := i - n.first - in.before; 0 <= j && j < p.count() && p.key(j) == k { // fast path: there is no hole before it
		return p.value(j)
	}
	return p.get(k)
}

// partForIndex returns the part of the cold leaf n that covers i, which may be beyond indexBound.
func (n *intNode) partForIndex(i int) int {
	return n.cold.lastPart(func(p part) bool { return p.first.index() <= i })
}

// ceilingCold is ceiling for a cold leaf.
func (n *intNode) ceilingCold(i int) (leaf *intNode, j int) {
	for at := n.partForIndex(i); leaf == nil && at < n.cold.partCount(); at++ {
		leaf, j = n.decodedPart(at).ceiling(i)
	}
	return leaf, j
}

// floorCold is floor for a cold leaf.
func (n *intNode) floorCold(i int) (leaf *intNode, j int) {
	return n.decodedPart(n.partForIndex(i)).floor(i)
}

// countLeadingCold is countLeading for a cold leaf.
func (n *intNode) countLeadingCold(holes int) int {
	at := n.cold.lastPart(func(p part) bool { return p.first.index() <= p.before+1+holes })
	before := n.cold.part(at).before
	return before + n.decodedPart(at).countLeading(before+holes)
}

// countUpToCold is countUpTo for a cold leaf.
func (n *intNode) countUpToCold(i int) int {
	at := n.partForIndex(i)
	return n.cold.part(at).before + n.decodedPart(at).countUpTo(i)
}

// nthCold is nth for a cold leaf.
func (n *intNode) nthCold(position int) int {
	at := n.cold.partAt(position)
	return n.decodedPart(at).nth(position - n.cold.part(at).before)
}

// thawInts makes the writable, cold leaf n an ordinary one.
func (s *Store) thawInts(n *intNode) {
	*n = *intLeafOf(s.thawCells(n.cold, n.appendCells(nil), n.count))
	n.epoch = s.epoch
}

// overwriteOrThawInts is like overwriteOrThaw, for a writable leaf. v must not be nil.
func (s *Store) overwriteOrThawInts(n *intNode, i int, v lua.LValue) (old lua.LValue) {
	j, ok := slices.BinarySearch(n.keys, i)
	if ok {
		return n.vals[j].swap(v)
	}
	if old = n.getCold(i); old == nil {
		s.thawInts(n)
		return nil
	}
	n.keys = insertAt(n.keys, j, i)
	n.vals = insertAt(n.vals, j, wordOf(v))
	s.warmed(footprint(noKey, v))
	return old
}
