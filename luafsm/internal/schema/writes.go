package schema

import "github.com/syncsh/syncsh/luafsm/state"

// A node is a table in the state, with its type.
type node struct {
	t     *state.Table
	slot  *Type  // nil if nothing is required of t
	table *table // nil also if t has no valid tag
}

// Writes checks the writes of the transaction, up to the first mismatch. root has the objects. The error is the host's.
func (c *Checker) Writes(root *state.Table) error {
	c.root = root
	var last *state.Table
	var at node
	for i, n := 0, c.in.Writes(); i < n && !c.stopped; i++ {
		t := c.in.Written(i)
		if t != last {
			last = t
			at = c.locate(t)
		}
		if t == root {
			c.in.Write(i, &c.write)
			c.writtenObject(&c.write)
		} else if at.slot != nil {
			c.in.Write(i, &c.write)
			c.written(at, &c.write)
		}
	}
	c.charge()
	return c.err
}

// locate returns the type of a written table, and makes the trail lead to it.
func (c *Checker) locate(t *state.Table) node {
	c.climb = c.climb[:0]
	for ; t != c.root; t = c.in.Parent(t) {
		if t == nil { // it has been removed, or is in another section
			return node{}
		}
		c.climb = append(c.climb, t)
	}
	var at node
	depth := len(c.climb)
	shared := 0 // with the last write
	for shared < min(depth, len(c.trail)) && c.trail[shared].t == c.climb[depth-1-shared] {
		at = c.trail[shared]
		shared++
	}
	c.trail = c.trail[:shared]
	for level := shared; level < depth && (level == 0 || at.slot != nil); level++ {
		t := c.climb[depth-1-level]
		_, k := c.in.Place(t)
		slot := at.table.slot(k)
		if level == 0 {
			c.object = c.host.Object(k.Text())
			slot = c.object.Type
		}
		at = node{t, slot, c.variant(t.AsValue(), slot)}
		c.trail = append(c.trail, at)
	}
	if depth > freeDepth && c.object.Type != nil {
		c.count(depth - freeDepth)
	}
	return at
}

// writtenObject checks an object that has been created or loaded.
func (c *Checker) writtenObject(w *state.Logged) {
	c.object = c.host.Object(w.Key.Text())
	if w.Placed && c.object.Type != nil {
		c.value(w.New, c.object.Type, nil)
	}
}

// written checks one write. It may assume that the table's type has not changed, since the write that has moved it, or
// changed a tag above it, checks the rest.
func (c *Checker) written(at node, w *state.Logged) {
	in, t := w.In.AsValue(), at.table
	restricts := t != nil && !t.open
	if w.Placed && restricts { // it may have passed through the tag, on its way to another key
		_, k := c.in.Place(w.New.Table())
		c.entry(t, k, w.New, c.origin(w.New.Table()))
	}
	if at.slot.tags != nil && w.Key == at.slot.tag {
		c.writtenTag(at, w.Old)
		return
	}
	if !restricts {
		return
	}
	if w.New.Kind != state.TableKind {
		c.writtenScalar(in, t, w)
	}
	if w.Shifted > 0 {
		c.shifted(in, t, w)
	}
	if t.list && !c.object.Mixed && !c.stopped {
		c.gaps(in, t)
	}
}

// writtenTag checks a table whose tag had the given value.
func (c *Checker) writtenTag(at node, old state.Value) {
	in := at.t.AsValue()
	switch was := at.slot.tagged(old); {
	case at.table == nil:
		c.wrongTag(in, at.slot)
	case was == nil: // an earlier write has the original tag
	case c.object.Mixed:
	case was.positional:
		c.entries(in, at.table, nil, true)
	default:
		c.entries(in, at.table, was, true)
	}
}

// shifted checks the items that table.insert or table.remove has moved. In a plain list they keep their type, so only
// a wrong item that has left the index at which it was written needs a search.
func (c *Checker) shifted(in state.Value, t *table, w *state.Logged) {
	if !t.positional && !c.wroteWrongItem {
		return
	}
	for i := 0; i < w.Shifted && !c.stopped; i++ {
		c.count(1)
		k := w.Key.Plus(i)
		if v := c.in.Get(in, k); v.Kind != state.TableKind || t.positional {
			c.entry(t, k, v, nil)
		}
	}
}

// writtenScalar checks a write of anything but a table. A value that fits needs no lookup: if it has been replaced, a later
// write has the new one.
func (c *Checker) writtenScalar(in state.Value, t *table, w *state.Logged) {
	if slot := t.slot(w.Key); slot != nil && slot.accepts(w.New) {
		return
	}
	if c.object.Unrepaired && wasWrong(t.slot(w.Key), w.Old) {
		return
	}
	c.wroteWrongItem = c.wroteWrongItem || (isNumber(w.Key) && w.New.Kind != state.NilKind)
	if v := c.in.Get(in, w.Key); v.Kind != state.TableKind {
		c.entry(t, w.Key, v, nil)
	}
}

// wasWrong reports whether a replaced value was a scalar that its slot, which may be nil, rejects.
func wasWrong(slot *Type, old state.Value) bool {
	return old.Kind != state.NilKind && old.Kind != state.TableKind && (slot == nil || !slot.accepts(old))
}

// origin returns the type of the slot that held a table when the transaction began, or nil if that is unknown.
func (c *Checker) origin(t *state.Table) *Type {
	if t == nil || c.scanning {
		return nil
	}
	return c.originAbove(t, 1)
}

// originAbove is origin for the last of the given number of tables that have been climbed.
func (c *Checker) originAbove(t *state.Table, climbed int) *Type {
	if climbed > freeDepth {
		c.count(1)
	}
	parent, k := c.in.Origin(t)
	switch parent {
	case nil:
		return nil
	case c.root:
		if o := c.host.Object(k.Text()); o.Matched {
			return o.Type
		}
		return nil
	}
	return c.known(parent.AsValue(), c.originAbove(parent, climbed+1)).slot(k)
}

// known returns the type that a stored table had in the slot that it came from, or nil. The transaction may have
// changed its tag, or shifted its items.
func (c *Checker) known(v state.Value, slot *Type) *table {
	t := c.variant(v, slot)
	if slot == nil || !c.in.IsWritten(v) {
		return t
	}
	if slot.tags != nil {
		if c.scanning { // a migration may have written every row, and the scan holds nothing for each
			return nil
		}
		if tag, written := c.originalTag(v.Table(), slot.tag); written {
			t = slot.tagged(tag)
		}
	}
	if t != nil && t.positional {
		return nil
	}
	return t
}

// firstWrites has the number of each table's first write to some key.
type firstWrites map[*state.Table]int32

// originalTag returns the value that the transaction's first write to a key of t has replaced, if there is one.
// It reads the log once for each name of a tag, and is charged from the second on.
func (c *Checker) originalTag(t *state.Table, key state.Key) (tag state.Value, written bool) {
	if c.firstTags == nil {
		c.firstTags = map[state.Key]firstWrites{}
	} else if c.firstTags[key] == nil {
		c.count(c.in.Writes())
	}
	if c.firstTags[key] == nil {
		c.firstTags[key] = c.firstWritesTo(key)
	}
	i, written := c.firstTags[key][t]
	if written {
		_, tag = c.in.Replaced(int(i))
	}
	return tag, written
}

func (c *Checker) firstWritesTo(key state.Key) firstWrites {
	first := firstWrites{}
	for i := c.in.Writes() - 1; i >= 0 && !c.stopped; i-- {
		if k, _ := c.in.Replaced(i); k.Is(key) {
			first[c.in.Written(i)] = int32(i)
		}
	}
	return first
}
