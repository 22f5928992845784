package state

import lua "github.com/yuin/gopher-lua"

// A fork makes a store a copy-on-write branch of a version. Its writes are private, and it
// never blocks the writer. A fork is built lazily. When one of the version's tables is
// first accessed, the fork creates its own Table, which shares the original's content until
// the first write.
//
// Table headers belong to the writer, so a fork builds its own. Their keys and heights are
// correct for the tables accessed so far; digests and sizes are meaningless.
type fork struct {
	view *Version
	made map[*Table]*Table // maps the version's tables to the fork's
}

// Fork returns a copy-on-write store with the state of v, and the version with which to
// read its tables. The caller must hold v while it uses either, and must not call Publish
// on the store.
func (v *Version) Fork() (*Store, *Version) {
	// Use epoch v.epoch+1, which Publish reserves for forks. The fork's contents are then
	// newer than v's contents and older than the writer's, so a single view can read both v
	// and the fork.
	s := &Store{epoch: v.epoch + 1, live: v.epoch, changed: true}
	s.fork = &fork{made: map[*Table]*Table{}}
	s.fork.view = &Version{store: s, epoch: s.epoch, fork: s.fork}
	for _, sec := range v.sections {
		t := s.reach(sec.t, nil, stringKey(sec.name))
		t.traits |= section
		s.sections = append(s.sections, root{sec.name, t})
	}
	return s, s.fork.view
}

// reach returns the fork's counterpart of the version's table t. The argument up is t's
// parent, or nil for a section, and k is t's key in that parent.
func (s *Store) reach(t, up *Table, k key) *Table {
	if own := s.fork.made[t]; own != nil {
		return own
	}
	own := &Table{store: s, traits: forked | t.traits&forms, inState: true}
	own.ud.Value, own.ud.Metatable = own, Metatable
	own.cur.Store(t.at(s.fork.view))
	own.h = header{parent: up, place: placeOf(k)}
	s.fork.made[t] = own
	if up != nil {
		s.countKid(up, 1, 1)
	}
	return own
}

// out prepares v, the value at t[k], to be returned to a caller. In a fork, it replaces a
// table with the fork's counterpart.
func (t *Table) out(k key, v lua.LValue) lua.LValue {
	if !t.is(forked) {
		return v
	}
	return t.reached(k, v)
}

func (t *Table) reached(k key, v lua.LValue) lua.LValue {
	if sub, ok := TableOf(v); ok && sub.store != t.store {
		return &t.store.reach(sub, t, k).ud
	}
	return v
}

// tableIn returns v as a table, or nil. In a fork, it also returns nil for a table that the
// fork has not accessed yet.
func (s *Store) tableIn(v lua.LValue) *Table {
	t, ok := TableOf(v)
	if ok && s.fork != nil && t.store != s {
		return s.fork.made[t]
	}
	return t
}
