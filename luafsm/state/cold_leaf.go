package state

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// A cold leaf is a node with an extent. The node's own items are its overlay: the entries that can't spill, such as
// tables with a header, and those that have been overwritten since. The overlay hides the pages. So whatever looks
// only for tables with a header needs no I/O.
//
// Adding or removing a key thaws the leaf, which makes it an ordinary one again. Only Store.editPart avoids that.
//
// This file has the cold leaves of btree.go, and cold_ints.go those of ints.go.

// coldNodeBytes is the memory of a cold leaf, with its extent and finalizer.
const coldNodeBytes = 192

// width returns the number of n's own entries, cold or not.
func (n *node) width() int {
	if n.cold != nil {
		return int(n.count)
	}
	return len(n.items)
}

// get returns a copy of the value that a leaf's pages have at k, or nil.
func (e *extent) get(k key) lua.LValue { return e.part(e.partFor(k)).page.load().get(k) }

// decode returns copies of the entries of e's page, and the page with the weight that includes them.
func (e *extent) decode() ([]cell, *cachedPage) {
	p := e.newCachedPage()
	p.weight += len(p.raw) + p.count()*decodedBytes
	return p.appendCells(make([]cell, 0, p.count()), nil), p
}

// appendMerged appends cells and an overlay in key order, without the cells that the overlay hides.
func appendMerged(all, cells, overlay []cell) []cell {
	for _, it := range overlay {
		i, hides := search(cells, it.key())
		all = append(append(all, cells[:i]...), it)
		if hides {
			i++
		}
		cells = cells[i:]
	}
	return append(all, cells...)
}

// decodedPart returns an ordinary leaf with the entries in part i of the cold leaf n. It must not be written.
func (n *node) decodedPart(i int) *node {
	e := n.cold.part(i).page
	p := e.spill.cache.get(e.id)
	if p == nil || p.leaf == nil {
		var cells []cell
		cells, p = e.decode()
		p.leaf = &node{skip: -1, items: cells}
		e.spill.cache.put(p)
	}
	overlay := n.cold.overlayOf(i, n.items)
	if len(overlay) == 0 {
		return p.leaf
	}
	return &node{skip: -1, items: appendMerged(make([]cell, 0, n.count), p.leaf.items, overlay)}
}

// walkCold is walk for a cold leaf.
func (n *node) walkCold(visit func(*cell) bool) bool {
	for i := range n.cold.partCount() {
		if !n.decodedPart(i).walk(visit) {
			return false
		}
	}
	return true
}

// neighborCold is neighbor for a cold leaf.
func (n *node) neighborCold(k key, reverse bool) (found *node, at int) {
	step := 1
	if reverse {
		step = -1
	}
	for i := n.cold.partFor(k); found == nil && 0 <= i && i < n.cold.partCount(); i += step {
		found, at = n.decodedPart(i).neighbor(k, reverse)
	}
	return found, at
}

// countBeforeCold is countBefore for a cold leaf.
func (n *node) countBeforeCold(k key, inclusive bool) int {
	i := n.cold.partFor(k)
	return n.cold.part(i).before + n.decodedPart(i).countBefore(k, inclusive)
}

// nthCold is nth for a cold leaf.
func (n *node) nthCold(position int) key {
	i := n.cold.partAt(position)
	return n.decodedPart(i).nth(position - n.cold.part(i).before)
}

// thawCells returns all the entries of a cold leaf, for the writer to keep.
func (s *Store) thawCells(e *extent, overlay []cell, count int) []cell {
	s.warmed(e.storedBytes() + count*decodedBytes)
	return e.appendCells(make([]cell, 0, count), overlay, &s.spiller.writer.buffer)
}

// thaw returns a new, ordinary leaf with the entries of the cold leaf n.
func (s *Store) thaw(n *node) *node {
	s.retain(n.epoch, coldNodeBytes+cap(n.items)*cellBytes)
	leaf := &node{epoch: s.epoch, items: s.thawCells(n.cold, n.items, n.width())}
	leaf.rebuildHeads()
	return leaf
}

// overwriteOrThaw overwrites k in a cold leaf, and returns the old value. If k is new or v is nil, it thaws the
// leaf instead, and returns nil.
func (s *Store) overwriteOrThaw(leaf **node, k key, v lua.LValue) (old lua.LValue) {
	if v != nil {
		*leaf = s.own(*leaf)
		old = s.overwriteCold(*leaf, k, v)
	}
	if old == nil {
		*leaf = s.thaw(*leaf)
	}
	return old
}

// overwriteCold stores v in the overlay of the writable cold leaf n, if that has the key k. It returns the old value.
func (s *Store) overwriteCold(n *node, k key, v lua.LValue) lua.LValue {
	i, ok := search(n.items, k)
	if ok {
		return n.items[i].val.swap(v)
	}
	old := n.cold.get(k)
	if old != nil {
		k.s = strings.Clone(k.s) // an overwrite keeps no part of the caller's key
		n.items = insertAt(n.items, i, cellOf(k, wordOf(v)))
		s.warmed(footprint(k, v))
	}
	return old
}
