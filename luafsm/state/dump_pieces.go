package state

import (
	"slices"
	"sync/atomic"

	lua "github.com/yuin/gopher-lua"
)

// This file cuts the trees of a large table into pieces, which a version can drop one by one; see dump_final.go.

// piecesMin is the number of pieces from which a tree is cut no further.
const piecesMin = 32

// pieces stands in for a wide content that a version sees. Each of its trees has a root of its own, with any number of
// children. A piece is such a child, with the item that follows it. The pieces are numbered in the order of a dump.
type pieces struct {
	table   *Table
	content *content
	written atomic.Int32 // the number of pieces that the dump has finished, and won't read again

	// These fields belong to the writer.
	shares   []pieceShare // one for each piece
	dropped  int          // the number of pieces that are empty now. Invariant: dropped <= written.
	replaces bool         // the version sees content, and no longer the original
	listed   bool         // in finalDump.waiting
}

// A pieceShare is the part of Store.retained that one piece keeps alive.
type pieceShare struct {
	bytes  int64
	newest uint64 // the epoch of the newest version that sees some of those bytes
}

// cutIntoPieces returns the pieces of t's wide content c.
func cutIntoPieces(t *Table, c *content) *pieces {
	own := c.copyIn(c.epoch())
	if c.set != nil {
		own.set = flatSet(c.set)
	}
	if c.ints != nil {
		own.ints = flatInts(c.ints)
	}
	if c.tree != nil {
		own.tree = flatTree(c.tree)
	}
	p := &pieces{table: t, content: own}
	p.shares = make([]pieceShare, p.count())
	return p
}

// flatTree returns a root that replaces the upper levels of n. Only the children of n may be leaves, so that the root
// takes far less memory than the tree.
func flatTree(n *node) *node {
	root := &node{skip: -1, count: int32(n.size()), kids: []*node{n}}
	if n.kids != nil {
		root.kids = slices.Clone(n.kids)
		root.items = slices.Clone(n.items)
	}
	for len(root.kids) < piecesMin && root.kids[0].kids != nil && root.kids[0].kids[0].kids != nil {
		kids, items := root.kids, root.items
		root.kids, root.items = nil, nil
		for i, kid := range kids {
			root.kids = append(root.kids, kid.kids...)
			root.items = append(root.items, kid.items...)
			if i < len(items) {
				root.items = append(root.items, items[i])
			}
		}
	}
	return root
}

// flatInts is like flatTree, for the tree of indexes.
func flatInts(n *intNode) *intNode {
	root := &intNode{first: n.first, count: n.count, kids: []*intNode{n}}
	if n.kids != nil {
		root.kids = slices.Clone(n.kids)
	}
	for len(root.kids) < piecesMin && root.kids[0].kids != nil && root.kids[0].kids[0].kids != nil {
		kids := root.kids
		root.kids = nil
		for _, kid := range kids {
			root.kids = append(root.kids, kid.kids...)
		}
	}
	for _, kid := range root.kids {
		root.keys = append(root.keys, kid.first)
	}
	return root
}

// flatSet is like flatTree, for a set. The parents of its leaves may be cold.
func flatSet(n *setNode) *setNode {
	root := &setNode{first: n.first, count: n.count, kids: []setNode{*n}}
	if n.kids != nil {
		root.kids = slices.Clone(n.kids)
	}
	for len(root.kids) < piecesMin && root.kids[0].kids != nil && !root.kids[0].holdsLeaves() {
		kids := root.kids
		root.kids = nil
		for i := range kids {
			root.kids = append(root.kids, kids[i].kids...)
		}
	}
	return root
}

// intPieces returns the number of pieces with indexes. They come before those with other keys.
func (p *pieces) intPieces() int {
	if p.content.ints == nil {
		return 0
	}
	return len(p.content.ints.kids)
}

func (p *pieces) count() int {
	switch c := p.content; {
	case c.set != nil:
		return len(c.set.kids)
	case c.tree != nil:
		return p.intPieces() + len(c.tree.kids)
	}
	return p.intPieces()
}

// bytes returns about the memory that p has added.
func (p *pieces) bytes() int64 {
	const fixedBytes, shareBytes = 512, 16
	each := wordBytes + cellBytes
	if p.content.set != nil {
		each = setNodeBytes
	}
	return int64(fixedBytes + p.count()*(each+shareBytes))
}

// pieceFor returns the piece that covers k. It reports false if the content has no tree for such a key.
func (p *pieces) pieceFor(k key) (int, bool) {
	switch c, i := p.content, k.index(); {
	case c.set != nil:
		return c.set.kidFor(k.s), k.isString()
	case i > 0 && c.ints != nil:
		return c.ints.kidFor(i), true
	case i == 0 && c.tree != nil:
		j, _ := search(c.tree.items, k)
		return p.intPieces() + j, true
	}
	return 0, false
}

// dropNext replaces the first remaining piece with an empty leaf. The keys stay, so that lookups still work.
func (p *pieces) dropNext() {
	c, i := p.content, p.dropped
	p.dropped++
	switch {
	case c.set != nil:
		c.set.kids[i] = setNode{first: c.set.kids[i].first}
	case i < p.intPieces():
		c.ints.kids[i] = &noInts
	default:
		i -= p.intPieces()
		c.tree.kids[i] = &noItems
		if i < len(c.tree.items) {
			c.tree.items[i].val = wordOf(lua.LFalse)
		}
	}
}

var (
	noInts  intNode
	noItems = node{skip: -1}
)

// announce announces the pages below piece i, if there is such a piece. The first piece of a tree comes with the pages
// of that tree's root.
func (p *pieces) announce(i int) {
	switch c, j := p.content, i-p.intPieces(); {
	case i == p.count():
	case c.set != nil:
		if i == 0 {
			c.set.announce()
		}
		c.set.kids[i].announce()
	case j < 0:
		if i == 0 {
			c.ints.announce()
		}
		c.ints.kids[i].announce()
	default:
		if j == 0 {
			c.tree.announce()
		}
		c.tree.kids[j].announce()
	}
}

// pieces writes the entries of p, and reports its progress to the writer.
func (d treeDumper) pieces(p *pieces) {
	p.announce(0)
	for i := 0; i < p.count() && d.err == nil; i++ {
		p.announce(i + 1)
		switch c := p.content; {
		case c.set != nil:
			d.set(&c.set.kids[i])
		case i < p.intPieces():
			d.ints(c.ints.kids[i])
		default:
			j := i - p.intPieces()
			d.tree(c.tree.kids[j])
			if j < len(c.tree.items) {
				d.cell(&c.tree.items[j])
			}
		}
		d.view.final.noteWritten(p)
	}
}
