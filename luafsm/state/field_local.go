package state

import lua "github.com/yuin/gopher-lua"

// This file contains the fast paths for writes to a script's own tables, which have no undo log or digest.

// isLocal reports whether t is writable, is outside the state, and concerns no barrier or savepoint.
func (t *Table) isLocal() bool { return !t.inState && t.traits&^forms == 0 && t.use == 0 }

// ReplaceField overwrites a field that a local table already has, which needs neither a metamethod nor memory.
// It reports false, and has no effect, if it can't. Only the goroutine that writes to t's store may call it.
func (t *Table) ReplaceField(f *Field, v lua.LValue) bool {
	s, c := t.Store(), t.cur.Load()
	return t.isLocal() && c.layout == f.own && f.ownSlot >= 0 && s.isUnobserved(c) && t.overwrite(s, &c.vals()[f.ownSlot], v)
}

// ReplaceItem is like ReplaceField, for a numeric key.
func (t *Table) ReplaceItem(index float64, v lua.LValue) bool {
	s, c, i := t.Store(), t.cur.Load(), floatIndex(index)
	switch {
	case i == 0 || !t.isLocal() || !s.isUnobserved(c):
		return false
	case i <= int(c.used)-c.width():
		return t.overwrite(s, &c.vals()[c.width()+i-1], v)
	case !c.wide:
		return false
	}
	// A writable leaf has writable ancestors. Overwriting moves no entry, so cursors stay valid.
	leaf := c.ints.denseLeaf(i)
	return leaf != nil && leaf.epoch > s.live && t.overwrite(s, &leaf.vals[i-leaf.first], v)
}

// overwrite stores v in a word of a local table, unless v is nil or either value needs more work than that.
func (t *Table) overwrite(s *Store, w *word, v lua.LValue) bool {
	old := w.value()
	if nilIfAbsent(v) == nil || longBytes(v) > 0 || !(isInert(old) || t.isFreeTable(nil, old)) {
		return false
	}
	removesTable := w.isTable()
	*w = wordOf(v)
	s.changed = true
	if removesTable {
		s.noteRemoved(t, old)
	}
	return true
}

// setLocalField does the work of put, if f can cache the layouts before and after the write. The cache
// of f must apply to c, which is t's content. v is nil to remove the field.
func (t *Table) setLocalField(c *content, f *Field, v lua.LValue) bool {
	s, has := t.Store(), f.ownSlot >= 0
	switch {
	case has && v != nil:
		return t.overwrite(s, &c.vals()[f.ownSlot], v)
	case !has && v == nil:
		return true
	case f.toggled == nil:
		to, slot := c.layoutToggling(f.key, int(f.ownSlot))
		if to == nil || to.private {
			return false
		}
		f.toggled = to
		f.toggledSlot = int8(slot)
	}
	s.changed = true
	c.layout = f.toggled
	if !has {
		t.insertValue(c, int(f.toggledSlot), wordOf(v), false)
		s.Slots++
		return true
	}
	old := c.vals()[f.ownSlot].value()
	t.removeValue(c, int(f.ownSlot))
	s.noteRemoved(t, old)
	return true
}

// push is a fast path of set for a list that is being built outside the state. It reports false, and does
// nothing, unless v extends a plain list that is writable and has room.
func (t *Table) push(i int, v lua.LValue) bool {
	s, c := t.Store(), t.cur.Load()
	if v == nil || c.epoch() <= s.live || s.NoFastPaths {
		return false
	}
	followsWideList := c.wide && i == c.length+1 && c.ints.size() == c.length
	switch {
	case c.layout == &noKeys && i == int(c.used)+1 && i <= min(int(c.room), intsMax):
		c.used++
		c.vals()[i-1] = wordOf(v)
	case followsWideList && !t.is(keySet) && c.ints.push(wordOf(v), s.live):
		c.length++
		c.edits++
	default:
		return false
	}
	s.changed = true
	return true
}
