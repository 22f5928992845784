package state

import lua "github.com/yuin/gopher-lua"

// Next returns the entry after k in canonical order, the first for nil; ok is
// false after the last. k may just have been removed: when it was in the
// sequence, what followed it now sorts among the numbers, and all
// entries are visited once. Only if entries before k are removed, k itself is
// not, and both were in the sequence, booleans and smaller numbers may be
// missed; Iter has no such case.
func (t *Table) Next(view *Version, k lua.LValue) (key, value lua.LValue, ok bool, err error) {
	c := t.at(view)
	after, i := noKey, 0
	if k != nil && k != lua.LNil {
		if after, i, err = t.keyOf(k); err != nil || after.n == 0 {
			return nil, nil, false, ErrNext
		}
	}
	n := c.len()
	if (after == noKey || i > 0) && i < n {
		return number(float64(i + 1)), t.out(indexKey(i+1), c.index(i+1)), true, nil
	}
	if i > 0 && i <= n+1 { // the end of the sequence, or it was removed
		after = noKey
	}
	u := cursor{at: after, skip: n}
	key, value, ok = t.entry(u.next(c))
	return key, value, ok, nil
}

// entry is an item as it is handed out; ok is false for none.
func (t *Table) entry(it item) (k, v lua.LValue, ok bool) {
	if it.val == nil {
		return lua.LNil, lua.LNil, false
	}
	return t.luaKey(it.key), t.out(it.key, it.val), true
}

// noKey sorts before all keys.
var noKey key

// Iter visits the entries of a table in the order that is canonical when it
// starts: the sequence first. Whatever is assigned or removed meanwhile, an
// entry that stays is visited once; one that is added is visited if it sorts
// later, a key that extends the sequence sorting among the numbers.
type Iter struct {
	t    *Table
	view *Version
	i    int    // last index visited of the sequence
	rest cursor // skips the sequence as it was at the start
}

// Iter starts a traversal.
func (t *Table) Iter(view *Version) Iter {
	return Iter{t: t, view: view, rest: cursor{skip: t.Len(view)}}
}

// Next returns the next entry; ok is false after the last.
func (it *Iter) Next() (k, v lua.LValue, ok bool) {
	c, n := it.t.at(it.view), it.rest.skip
	for it.i < n {
		it.i++
		if v := c.index(it.i); v != nil {
			return it.t.entry(item{indexKey(it.i), v})
		}
		if next := c.ceiling(it.i); next > 0 { // over all that was removed
			it.i = min(next-1, n)
		} else {
			it.i = n
		}
	}
	found := it.rest.next(c)
	if found.val == nil && n > c.len() {
		// The traversal has passed the indexes that it skipped after a hole, too: a
		// key that is added before them is not visited if Next is called again.
		if i := c.floor(n); i > 0 && it.rest.at.less(indexKey(i)) {
			it.rest.at = indexKey(i)
		}
	}
	return it.t.entry(found)
}

// Each calls yield for every entry in canonical order until it says false. The
// table isn't to be changed meanwhile.
func (t *Table) Each(view *Version, yield func(k, v lua.LValue) bool) {
	t.at(view).eachValue(func(k key, v lua.LValue) bool { return yield(t.luaKey(k), t.out(k, v)) })
}
