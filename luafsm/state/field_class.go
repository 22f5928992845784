package state

import lua "github.com/yuin/gopher-lua"

// This file contains the fast paths for reading through metatables. None of them has an effect, so a caller
// may always start over with Get.

// An Event is the name of a metamethod.
type Event struct{ key key }

// NewEvent returns the Event with a name such as "__index".
func NewEvent(name string) *Event { return &Event{stringKey(name)} }

var indexEvent = NewEvent("__index")

// directContent returns t's content if v sees the current one, and need not record that. Otherwise it returns nil.
func (t *Table) directContent(v *Version) *content {
	if c := t.cur.Load(); v.readsDirectly(c) && !t.is(forked) {
		return c
	}
	return nil
}

// Lacks reports whether the metatable t certainly has no handler for an event.
func (t *Table) Lacks(v *Version, e *Event) bool {
	c := t.directContent(v)
	return c != nil && c.get(e.key, 0) == nil
}

// Inherited looks up a field in the tables of the __index chain that starts at the metatable t. It returns the value
// or LNil, and the number of tables in which it has looked. A nil value is inconclusive, as when the chain has a
// function or more than the given number of tables. own is the store of the caller's tables.
func (t *Table) Inherited(v *Version, own *Store, f *Field, most int) (found lua.LValue, tables int) {
	for meta := t; tables < most; tables++ {
		c := meta.directContent(v)
		if c == nil {
			break
		}
		handler := c.indexHandler()
		if handler == nil {
			return lua.LNil, tables
		}
		if !meta.isFreeTable(v, handler) {
			break
		}
		class := handler.(*Table)
		if c = class.directContent(v); c == nil {
			break
		}
		if found := f.inClass(c); found != nil {
			if isInert(found) || class.isFreeTable(v, found) {
				return found, tables + 1
			}
			break
		}
		if class.Store() != own && !class.is(frozen) { // it belongs to a version, so it has no metatable
			return lua.LNil, tables + 1
		}
		if meta = class.Metatable(); meta == nil {
			return lua.LNil, tables + 1
		}
	}
	return nil, 0
}

// indexHandler returns the value of __index, or nil.
func (c *content) indexHandler() lua.LValue {
	if c.n > 0 && c.keys()[0].s == "__index" { // an underscore sorts before the lower-case letters
		return c.vals()[0].value()
	}
	return c.get(indexEvent.key, 0)
}

// inClass returns f's value in c, or nil. It caches only a layout that has the key, which ends a chain.
func (f *Field) inClass(c *content) lua.LValue {
	if c.layout == f.class {
		return c.vals()[f.classSlot].value()
	}
	if !c.isShared() {
		return c.get(f.key, 0)
	}
	slot := c.find(f.key)
	if slot < 0 {
		return nil
	}
	f.class = c.layout
	f.classSlot = int8(slot)
	return c.vals()[slot].value()
}
