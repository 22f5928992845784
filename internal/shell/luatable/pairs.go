package luatable

import (
	"iter"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/luafsm/state"
)

// A cursor visits entries in the order of pairs: the small integer keys in ascending order, and then
// the others in order of insertion. The table may change between steps. The zero value is ready to use.
type cursor struct {
	table *lua.LTable // of the last hashed key that was returned
	key   lua.LValue
	rank  int // the table may forget the key, so the cursor remembers its rank
}

// next returns the entry of t that follows a key, or the first entry if that key is LNil. At the
// end, k is LNil.
func (c *cursor) next(t *lua.LTable, after lua.LValue) (k, v lua.LValue, err error) {
	parts := open(t)
	from := 0
	switch i := smallInteger(after); {
	case i > 0 || isNil(after):
		if i = parts.integerAfter(i); i > 0 {
			return lua.LNumber(i), parts.integer(i), nil
		}
	case t == c.table && after == c.key:
		from = c.rank + 1
	default:
		rank, ok := parts.rankOf(after)
		if !ok {
			return lua.LNil, lua.LNil, state.ErrNext
		}
		from = rank + 1
	}
	c.table = t
	c.key, v, c.rank = parts.hashedFrom(from)
	return c.key, v, nil
}

// Pairs returns an iterator over the entries of t, in the order of Lua's pairs.
func Pairs(t *lua.LTable) iter.Seq2[lua.LValue, lua.LValue] {
	return func(yield func(k, v lua.LValue) bool) {
		var c cursor
		k, v, _ := c.next(t, lua.LNil) // a cursor accepts its own keys
		for !isNil(k) && yield(k, v) {
			k, v, _ = c.next(t, k)
		}
	}
}

// Iterator returns the Lua function with which pairs starts a loop over t.
func Iterator(t *lua.LTable) *lua.LFunction {
	if len(open(t).Keys) == 0 {
		return listIterator
	}
	return &lua.LFunction{IsG: true, GFunction: new(cursor).step}
}

// listIterator saves a loop over a list from allocating a cursor, which would take a quarter of its
// time if the list is short. If the list gets other keys during the loop, its extras have the cursor.
var listIterator = &lua.LFunction{IsG: true, GFunction: func(l *lua.LState) int {
	if t := open(l.CheckTable(1)); len(t.Keys) > 0 {
		return t.ensureExtras().listLoop.step(l)
	}
	var c cursor
	return c.step(l)
}}

// step is next as a Lua function.
func (c *cursor) step(l *lua.LState) int {
	k, v, err := c.next(l.CheckTable(1), l.Get(2))
	if err != nil {
		l.RaiseError("%s", err.Error())
	}
	if isNil(k) {
		return 0
	}
	l.Push(k)
	l.Push(v)
	return 2
}
