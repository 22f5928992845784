package state

import lua "github.com/yuin/gopher-lua"

// header is what a table knows of its place in the state. The tree of headers is
// right after each Commit; within a call, sum follows the values that aren't
// tables, and the rest waits for the next Commit.
type header struct {
	parent *Table
	sum    total // of the contributions of all entries
	place  place // under which parent has it; of a section, its name
}

// place is a key with its hash, in the room of the key alone: n is the hash if s
// isn't empty, as s may be long.
type place key

func placeOf(k key) place {
	if k.s != "" {
		k.n = k.hash()
	}
	return place(k)
}

func (p place) key() key {
	if p.s != "" {
		return stringKey(p.s)
	}
	return key(p)
}

func (p place) hash() uint64 {
	if p.s != "" {
		return p.n
	}
	return key(p).hash()
}

// extra is what few tables need. A record of plain values has none.
type extra struct {
	kids heights
	meta *Table
	refs *refs
	// shifted is the last epoch in which entries moved within the sequence, if a version was
	// held then.
	shifted uint64
}

// refs orders keys that have no order of their own. A removed key keeps its
// place until the table is gone or enters the state.
type refs struct {
	place map[lua.LValue]int
	list  []lua.LValue
}

var noExtra extra

// rare is the extra of t, for reading.
func (t *Table) rare() *extra {
	if e := t.extra.Load(); e != nil {
		return e
	}
	return &noExtra
}

// ownExtra is the extra of t, for writing.
func (t *Table) ownExtra() *extra {
	e := t.rare()
	if e == &noExtra || e == e.kids.shared() {
		e = &extra{kids: e.kids}
		t.extra.Store(e)
	}
	return e
}

// touched is a table that a transaction has changed or looked at: what Rollback
// restores, and what a table needs only until the transaction ends.
type touched struct {
	t       *Table
	h       header
	kids    heights
	slot    int32
	inState bool

	node    int32 // in the tree check, if that node's table is t
	counted total // what the parent's sum, or the store's, has of t
}

// touchedOf is the newest record of t, nil if no open transaction has one.
func (s *Store) touchedOf(t *Table) *touched {
	if int(t.slot) < len(s.touched) && s.touched[t.slot].t == t {
		return &s.touched[t.slot]
	}
	return nil
}

// touch saves the header of a table before the transaction changes it. The record
// is valid until the next touch.
func (s *Store) touch(t *Table) *touched {
	last := s.touchedOf(t)
	if last != nil && int(t.slot) >= s.frames[len(s.frames)-1].touched {
		return last
	}
	r := touched{t: t, h: t.h, kids: t.rare().kids, slot: t.slot, inState: t.inState}
	switch {
	case last != nil:
		r.counted = last.counted
	case t.h.parent != nil || t.is(section):
		r.counted = t.contribution()
	}
	t.slot = int32(len(s.touched))
	s.touched = append(s.touched, r)
	return &s.touched[t.slot]
}

func (r *touched) restore() {
	t := r.t
	t.h, t.slot, t.inState = r.h, r.slot, r.inState
	if t.rare().kids != r.kids {
		t.setKids(r.kids)
	}
}

// recount makes the sum above t, its parent's or the store's, follow its
// contribution, and says whether that had changed.
func (s *Store) recount(t *Table) bool {
	r, c := s.touch(t), t.contribution()
	if c == r.counted {
		return false
	}
	by := c.sub(r.counted)
	r.counted = c
	if p := t.h.parent; p != nil {
		s.touch(p)
		p.h.sum = p.h.sum.add(by)
	} else {
		s.sum = s.sum.add(by)
	}
	return true
}
