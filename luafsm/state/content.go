package state

import (
	"slices"
	"sync/atomic"

	lua "github.com/yuin/gopher-lua"
)

// content is what a table holds in one or more epochs. Once a version may read
// it, only prev is changed.
//
// It has one of two forms, which nothing outside can tell apart. A compact content,
// that of records, short lists and tiny maps, is one slice: the values of the keys of a
// shape, then those of 1..n. A wide one has two trees in a layout of its own.
type content struct {
	epoch uint64
	prev  atomic.Pointer[content] // an older content that a version still needs
	*layout
	vals []lua.LValue // of a compact content
}

// layout says where the values of a content are.
type layout struct {
	shape  // of a compact content, whose layout may be shared and never changes
	*trees // of a wide one
}

// wideLayout returns a layout that owns a copy of t.
func wideLayout(t trees) *layout {
	both := &struct {
		layout
		own trees
	}{own: t}
	both.wide, both.trees = true, &both.own
	return &both.layout
}

// trees hold the entries of a wide content.
type trees struct {
	ints   *intNode // the keys that are indexes, in the sequence or not; nil: none
	tree   *node    // all other keys; nil: none
	named  int      // items in tree
	length int      // of the sequence
	edits  uint64   // counts writes, so that a cursor notices them
}

// at returns the content that v sees.
func (t *Table) at(v *Version) *content {
	c := t.cur.Load()
	if v != nil {
		if v.fork != nil {
			if own := v.fork.made[t]; own != nil { // what holds t was not written to
				return own.cur.Load()
			}
		}
		for c.epoch > v.epoch {
			p := c.prev.Load()
			if p == nil {
				return &noContent // made after v: a table that v can't reach
			}
			c = p
		}
	}
	return c
}

var noContent = content{layout: &noKeys}

// mut returns the content for writing.
func (t *Table) mut() *content {
	c := t.cur.Load()
	s := t.store
	s.changed = true
	if c.epoch > s.live {
		return c
	}
	n := &content{epoch: s.epoch, layout: c.layout, vals: withRoom(c.vals, 0)}
	if c.wide {
		n.layout = wideLayout(*c.trees)
	}
	s.retain(c.epoch, contentBytes+cap(c.vals)*valueBytes)
	n.prev.Store(c)
	s.prune(n)
	t.cur.Store(n)
	if !t.shadowed {
		t.shadowed = true
		s.shadow = append(s.shadow, t)
		s.added++
	}
	return n
}

// len is the length of the sequence.
func (c *content) len() int {
	if c.wide {
		return c.length
	}
	return len(c.vals) - len(c.keys)
}

// count is the number of entries.
func (c *content) count() int {
	if c.wide {
		return c.named + c.ints.size()
	}
	return len(c.vals)
}

// get is the value at k, which is index i if that isn't 0; nil if there is none.
func (c *content) get(k key, i int) lua.LValue {
	switch {
	case i > 0:
		return c.index(i)
	case c.wide:
		return c.tree.get(k)
	}
	if j := c.find(k); j >= 0 {
		return c.vals[j]
	}
	return nil
}

// index is get of an index.
func (c *content) index(i int) lua.LValue {
	if c.wide {
		return c.ints.get(i)
	}
	if i <= len(c.vals)-len(c.keys) {
		return c.vals[len(c.keys)+i-1]
	}
	if c.sparse {
		return c.get(indexKey(i), 0)
	}
	return nil
}

// ceiling is the smallest index from i on, which is beyond the sequence; 0 if there is none.
func (c *content) ceiling(i int) int {
	if c.wide {
		if leaf, j := c.ints.ceiling(i); leaf != nil {
			return leaf.key(j)
		}
	}
	for _, k := range c.keys {
		if k.index() >= i {
			return k.index()
		}
	}
	return 0
}

// floor is the greatest index up to i that is beyond the sequence; 0 if there is none.
func (c *content) floor(i int) int {
	if c.wide {
		if leaf, j := c.ints.floor(i); leaf != nil && leaf.key(j) > c.length {
			return leaf.key(j)
		}
	}
	for _, k := range slices.Backward(c.keys) {
		if at := k.index(); 0 < at && at <= i {
			return at
		}
	}
	return 0
}

// set sets k, which is index i if that isn't 0; v nil removes it. It returns the
// old value.
func (t *Table) set(k key, i int, v lua.LValue) lua.LValue {
	s, c := t.store, t.mut()
	if !c.wide {
		var old lua.LValue
		var ok bool
		if i > 0 && i <= c.len()+1 {
			old, ok = c.setItem(i, v)
		} else {
			old, ok = c.setField(k, v, t.inState)
		}
		if ok {
			return old
		}
		s.widen(c)
	}
	c.edits++
	var old lua.LValue
	if i > 0 {
		old = s.setIndex(c, i, v)
	} else {
		old = s.treeSet(c.layout, k, v)
	}
	if t.inState || c.count() == 0 {
		c.narrow()
	}
	return old
}

// setItem is set of an index of the sequence, or the next one, in a compact content; false if
// it can't stay compact.
func (c *content) setItem(i int, v lua.LValue) (old lua.LValue, ok bool) {
	n := c.len()
	switch {
	case i > n && v == nil:
		return nil, true
	case i > n && n < intsMax && c.index(i+1) == nil:
		c.vals = append(c.vals, v)
		return nil, true
	case i > n || i < n && v == nil:
		return nil, false
	}
	j := len(c.keys) + i - 1
	if old = c.vals[j]; v == nil {
		c.vals = withoutValue(c.vals, j)
	} else {
		c.vals[j] = v
	}
	return old, true
}

// setField is setItem for other keys. With exact, no room is kept for further ones.
func (c *content) setField(k key, v lua.LValue, exact bool) (old lua.LValue, ok bool) {
	j := c.find(k)
	if j >= 0 && v != nil {
		old, c.vals[j] = c.vals[j], v
		return old, true
	}
	if j < 0 && v == nil {
		return nil, true
	}
	to, j := c.toggled(k, j)
	if to == nil {
		return nil, false
	}
	if c.layout = to; v == nil {
		old = c.vals[j]
		c.vals = withoutValue(c.vals, j)
		return old, true
	}
	if exact && len(c.vals) == cap(c.vals) {
		c.vals = withRoom(c.vals, 1)
	}
	c.vals = slices.Insert(c.vals, j, v)
	return nil, true
}

// widen turns a compact content into a wide one.
func (s *Store) widen(c *content) {
	l := wideLayout(trees{length: c.len()})
	if l.length > 0 {
		l.ints = &intNode{epoch: s.epoch, first: 1, count: l.length, vals: withRoom(c.vals[len(c.keys):], 0)}
	}
	var items []item
	for j, k := range c.keys {
		if i := k.index(); i > 0 {
			s.intsSet(l, i, c.vals[j])
			continue
		}
		if items == nil {
			items = make([]item, 0, len(c.keys)-j+1)
		}
		items = append(items, item{k, c.vals[j]})
	}
	if l.named = len(items); l.named > 0 {
		l.tree = &node{epoch: s.epoch, items: items}
		l.tree.index()
	}
	c.layout, c.vals = l, nil
}

// narrow turns a wide content with few entries into a compact one. It leaves room for more
// keys, so that a table at the limit does not change its form with every write.
func (c *content) narrow() {
	n := c.count()
	if !c.wide || n > smallKeysMax-2 {
		return
	}
	l, vals := &noKeys, withRoom([]lua.LValue(nil), n)
	if n > c.length {
		l = newLayout(shape{private: true, sparse: true}, n-c.length)
	}
	c.mapEach(func(k key, v lua.LValue) bool {
		l.keys[len(vals)], vals = k, append(vals, v)
		return true
	})
	for i := range c.length {
		vals = append(vals, c.index(i+1))
	}
	c.layout, c.vals = l, vals
}

// setIndex is set of an index in a wide content. No entry moves when the length of
// the sequence jumps, but those that join or leave it are counted in Moves.
func (s *Store) setIndex(c *content, i int, v lua.LValue) lua.LValue {
	old := s.intsSet(c.layout, i, v)
	switch {
	case v == nil && i <= c.length:
		s.Moves += uint64(c.length - i)
		c.length = i - 1
	case v != nil && i == c.length+1:
		if c.length = i; c.ints.count > i && c.ints.get(i+1) != nil {
			c.length = c.ints.leading(0)
			s.Moves += uint64(c.length - i)
		}
	}
	return old
}

// moves is how many other entries would leave the sequence if index i were
// cleared, or join it if i were set. The count of those that join ends at most.
func (c *content) moves(i int, clear bool, most int) int {
	n := c.len()
	switch {
	case i < 1 || i > n+1:
		return 0
	case clear:
		return max(n-i, 0)
	case i <= n || c.index(i+1) == nil:
		return 0
	case c.wide:
		return max(min(c.ints.leading(1)-n, most), 0)
	}
	run := 0
	for run < most && c.index(i+run+1) != nil {
		run++
	}
	return run
}

// run returns, for writing, the values at from and at the indexes after it that are
// stored next to it, up to index to. All of from..to must be there.
func (s *Store) run(c *content, from, to int) []lua.LValue {
	if !c.wide {
		return c.vals[len(c.keys)+from-1 : len(c.keys)+to]
	}
	c.edits++
	leaf := s.ownLeaf(c.layout, from)
	j, _ := leaf.find(from)
	return leaf.vals[j:min(len(leaf.vals), j+to-from+1)]
}

// shiftUp puts v at from, moves the values of from..to up by one, and returns the
// last of them, which has no place left.
func (s *Store) shiftUp(c *content, from, to int, v lua.LValue) lua.LValue {
	for from <= to {
		run := s.run(c, from, to)
		last := run[len(run)-1]
		copy(run[1:], run)
		run[0], v = v, last
		from += len(run)
	}
	return v
}

// shiftDown overwrites from by moving the values after it, up to index to, down by
// one. The last of them stays at to as well.
func (s *Store) shiftDown(c *content, from, to int) {
	for from < to {
		run := s.run(c, from, to)
		copy(run, run[1:])
		if from += len(run); from <= to {
			run[len(run)-1] = c.index(from)
		}
	}
}

// trim gives back the spare room of a table that enters the state: most don't grow there.
func (t *Table) trim() {
	if c := t.cur.Load(); c.epoch > t.store.live {
		if c.narrow(); len(c.vals) < cap(c.vals) {
			c.vals = withRoom(c.vals, 0)
		}
	}
}

// withRoom is a copy of l with room for n more elements.
func withRoom[T any](l []T, n int) []T {
	if len(l)+n == 0 {
		return nil
	}
	return append(make([]T, 0, len(l)+n), l...)
}

// with inserts v at j of a node's slice. It grows by a quarter: doubling would
// leave a large tree half empty.
func with[T any](l []T, j int, v T) []T {
	if len(l) == cap(l) {
		l = append(slices.Grow([]T(nil), len(l)+len(l)/4+1), l...)
	}
	if l = l[:len(l)+1]; j < len(l)-1 {
		copy(l[j+1:], l[j:])
	}
	l[j] = v
	return l
}

// without removes element j of a node's slice, and gives back the room once a fifth is spare.
func without[T any](l []T, j int) []T {
	if l = slices.Delete(l, j, j+1); len(l) == 0 || cap(l) > len(l)+len(l)/4+1 {
		return withRoom(l, min(len(l), 1)) // so that a push after a pop does not grow it again
	}
	return l
}

// withoutValue is without for the values of a compact content, which grow by doubling.
func withoutValue(l []lua.LValue, j int) []lua.LValue {
	if l = slices.Delete(l, j, j+1); len(l) == 0 || cap(l) > 2*len(l)+len(l)/2+2 {
		return withRoom(l, 0)
	}
	return l
}
