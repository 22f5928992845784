package state

// This file has a spiller's visit to a table. A subtree is settled once it has nothing left to spill, and any write
// unsettles the nodes on its path. A visit ends early when spiller.left is used up.
//
// A visit may come in the middle of a transaction, while a caller is walking the same table. So it leaves each
// replaced leaf as it is, and doesn't invalidate cursors: the old leaf stays correct until the table's next write.

// freezeBytesMin is the least memory that spilling a leaf must free.
const freezeBytesMin = 2 * coldNodeBytes

// isWorthwhile reports whether freeing bytes justifies the work, given the least that normally does.
func (sp *spiller) isWorthwhile(bytes, least int) bool {
	return bytes > 0 && int64(bytes) >= min(int64(least), sp.room)
}

// settleTable spills some of t's own leaves, and reports whether none is left.
func (s *Store) settleTable(t *Table) bool {
	c := t.at(nil)
	if !c.wide {
		if !s.isWorthWidening(t) {
			return true
		}
		c = t.widen(t.mut())
	}
	s.beginWriteTo(t, noKey)
	defer s.endWrite()
	if c.set != nil {
		root := *c.set
		changed, settled := s.settleSet(&root)
		if changed {
			t.mut().set = new(root)
		}
		return settled
	}
	s.spiller.announceStep(c)
	if c.tree != nil && !c.tree.settled {
		s.ForgetLookup()
		c = t.mut()
		c.tree = s.settleTree(c.tree)
		if !c.tree.settled {
			return false
		}
	}
	if c.ints != nil && !c.ints.settled {
		c = t.mut()
		c.ints = s.settleInts(c.ints)
	}
	return c.ints == nil || c.ints.settled
}

// isWorthWidening reports whether a table without trees should get them, since only leaves can be cold.
func (s *Store) isWorthWidening(t *Table) bool {
	c := t.at(nil)
	if c.packed || t.h.ownSaving() > 0 || t.is(section|keySet) {
		return false
	}
	bytes := 0
	for j, w := range c.vals() {
		if v := w.value(); canSpill(c.keyAt(j), v) {
			bytes += footprint(noKey, v) - (cellBytes - wordBytes)
		}
	}
	for _, k := range c.keys() { // nothing shows whether other tables share them
		bytes += keyBytes + len(k.s)
	}
	return s.spiller.isWorthwhile(bytes, 2*freezeBytesMin)
}

// settleTree returns the subtree that replaces n.
func (s *Store) settleTree(n *node) *node {
	if n.kids == nil {
		return s.freeze(n)
	}
	sp := &s.spiller
	n = s.own(n)
	for i := range n.items {
		s.writeAt(n.items[i].key())
		s.freezeValue(&n.items[i])
	}
	for j := range n.kids {
		i := (j + sp.turn) % len(n.kids)
		if !n.kids[i].settled && sp.left > 0 {
			s.writeAt(n.items[min(i, len(n.items)-1)].key())
			n.kids[i] = s.settleTree(n.kids[i])
		}
		if !n.kids[i].settled {
			return n
		}
	}
	n.settled = !sp.full
	return n
}

// settleInts is like settleTree, for the tree of indexes.
func (s *Store) settleInts(n *intNode) *intNode {
	s.writeAt(indexKey(n.first))
	if n.kids == nil {
		return s.freezeInts(n)
	}
	sp := &s.spiller
	n = s.ownInts(n)
	for j := range n.kids {
		i := (j + sp.turn) % len(n.kids)
		if !n.kids[i].settled && sp.left > 0 {
			n.kids[i] = s.settleInts(n.kids[i])
		}
		if !n.kids[i].settled {
			return n
		}
	}
	n.settled = true
	return n
}

// settleSet is like settleTree. A setNode has no room for a flag, so it searches all nodes that are not cold. n must
// be a copy, which the caller stores if it has changed.
func (s *Store) settleSet(n *setNode) (changed, settled bool) {
	sp := &s.spiller
	s.writeAt(stringKey(n.first))
	if n.holdsLeaves() {
		changed = s.freezeSet(n)
		return changed, changed
	}
	sp.left -= len(n.kids) / 8 // for the search
	for j := range n.kids {
		i := (j + sp.turn) % len(n.kids)
		if n.kids[i].kids == nil {
			continue
		}
		kid := n.kids[i]
		kidChanged, kidSettled := s.settleSet(&kid)
		if kidChanged {
			s.ownSet(n)
			n.kids[i] = kid
			changed = true
		}
		if !kidSettled || (kidChanged && sp.left <= 0) {
			return changed, false
		}
	}
	return changed, true
}

// spillLeaf writes the pages of a leaf from the given epoch. It returns their extent and the new overlay, or nil if
// the leaf is to stay as it is.
func (s *Store) spillLeaf(epoch uint64, old *extent, cells []cell) (e *extent, overlay []cell) {
	sp := &s.spiller
	sp.left -= decodedBytes // for the visit
	bytes := spillableBytes(cells)
	if bytes == 0 || (old == nil && !sp.isWorthwhile(bytes, freezeBytesMin)) {
		return nil, nil
	}
	if e = sp.write(old, cells); e == nil {
		return nil, nil
	}
	sp.left -= bytes
	s.retain(epoch, coldNodeBytes+bytes)
	return e, unspillable(cells)
}

// freeze returns the leaf that replaces n.
func (s *Store) freeze(n *node) *node {
	e, overlay := s.spillLeaf(n.epoch, n.cold, n.items)
	if e == nil {
		n = s.own(n)
		n.settled = !s.spiller.full
		return n
	}
	return &node{epoch: s.epoch, skip: -1, count: int32(n.width()), cold: e, items: overlay, settled: true}
}

// freezeInts is like freeze, for the tree of indexes.
func (s *Store) freezeInts(n *intNode) *intNode {
	var cells [intsMax]cell
	e, overlay := s.spillLeaf(n.epoch, n.cold, n.appendCells(cells[:0]))
	if e == nil {
		n = s.ownInts(n)
		n.settled = !s.spiller.full
		return n
	}
	leaf := &intNode{epoch: s.epoch, first: n.first, count: n.count, cold: e, settled: true}
	leaf.setOverlay(overlay)
	return leaf
}
