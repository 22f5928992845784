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

// overwriteOrThawInts is like overwriteOrThaw, for a writable leaf. v must not be nil. If the leaf stays cold
// although i is new, the entry has been added.
func (s *Store) overwriteOrThawInts(n *intNode, i int, v lua.LValue) (old lua.LValue) {
	j, ok := slices.BinarySearch(n.keys, i)
	if ok {
		return n.vals[j].swap(v)
	}
	if old = n.getCold(i); old == nil {
		if n.count == intsMax || !s.editPart(n, i, v) {
			s.thawInts(n)
		}
		return nil
	}
	n.keys = insertAt(n.keys, j, i)
	n.vals = insertAt(n.vals, j, wordOf(v))
	s.warmed(footprint(noKey, v))
	return old
}

// removeOrThawInts removes i from the writable, cold leaf n, and returns its value. Or it thaws n, and returns nil.
func (s *Store) removeOrThawInts(n *intNode, i int) lua.LValue {
	old := n.getCold(i)
	if s.editPart(n, i, nil) {
		return old
	}
	s.thawInts(n)
	return nil
}

// editPart adds the new index i to a writable, cold leaf, or removes i if v is nil. It rewrites one page, whereas a thaw
// may cost 32 of them. It does nothing and reports false if the leaf is better thawed, as at either end, where the next
// edit is likely to follow.
func (s *Store) editPart(n *intNode, i int, v lua.LValue) bool {
	if n.cold.parts == nil || s.fork != nil || i <= n.first {
		return false
	}
	w, k := &s.spiller.writer, indexKey(i)
	at := n.cold.partFor(k)
	overlay := n.appendCells(nil)
	covered := n.cold.overlayOf(at, overlay)
	stored := n.cold.part(at).page.read(&w.buffer)
	cells := stored.appendCells(nil, covered)
	j, _ := search(cells, k)
	added := 1
	if v == nil {
		cells, added = slices.Delete(cells, j, j+1), -1
	} else {
		cells = slices.Insert(cells, j, cellOf(k, wordOf(v)))
	}
	isLast := n.cold.part(at).before+j == max(n.count, n.count+added)-1
	if isLast || spillableBytes(cells) == 0 {
		return false
	}
	e := w.replacePart(s.spiller.Spill, n.cold, at, cells, added)
	if e == nil {
		return false
	}
	s.retain(0, spillableBytes(covered)) // the values may be older than their node
	overlay = slices.DeleteFunc(overlay, func(it cell) bool { return n.cold.partFor(it.key()) == at })
	n.setOverlay(appendMerged(nil, overlay, unspillable(cells)))
	n.cold = e
	n.count += added
	return true
}

// setOverlay replaces the overlay of a cold leaf.
func (n *intNode) setOverlay(cells []cell) {
	n.keys, n.vals = nil, nil
	if len(cells) > 0 {
		held := intLeafOf(cells)
		held.storeKeys()
		n.keys, n.vals = held.keys, held.vals
	}
}
