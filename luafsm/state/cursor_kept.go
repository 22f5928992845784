package state

import "weak"

// A keptCursor is a cursor that a script may keep. A script may keep any number of them, and pays for no leaf. In a
// store that spills, a leaf may be a decoded copy, or may be about to leave the memory. So between two steps, the
// cursor then refers to its leaves only weakly, and searches again if they are gone.
type keptCursor struct {
	cursor
	parks bool

	weakNode    weak.Pointer[node]
	weakLeaf    weak.Pointer[intNode]
	weakMembers weak.Pointer[setNode]
}

// mayBeCold reports whether view may see cold leaves in t.
func (t *Table) mayBeCold(view *Version) bool {
	if view != nil {
		return view.spills
	}
	return t.Store().spiller.active
}

// step is like cursor.next.
func (u *keptCursor) step(c *content) item {
	if u.parks {
		return u.stepParked(c)
	}
	return u.next(c)
}

func (u *keptCursor) stepParked(c *content) item {
	u.node = u.weakNode.Value()
	u.leaf = u.weakLeaf.Value()
	u.members = u.weakMembers.Value()
	found := u.next(c)
	u.park()
	return found
}

// park must follow any other step of the cursor.
func (u *keptCursor) park() {
	if u.parks {
		weaken(&u.weakNode, &u.node)
		weaken(&u.weakLeaf, &u.leaf)
		weaken(&u.weakMembers, &u.members)
	}
}

// weaken moves a pointer, which may be nil.
func weaken[T any](to *weak.Pointer[T], from **T) {
	if to.Value() != *from {
		*to = weak.Make(*from)
	}
	*from = nil
}
