package luatable

import (
	"iter"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/luafsm/state"
)

// A Cursor visits entries in the order of pairs: the small integer keys in ascending order, and then
// the others in order of insertion. The table may change between steps. The zero value is ready to use.
type Cursor struct {
	table *lua.LTable // of the last hashed key that was returned
	key   lua.LValue
	rank  int // the table may forget the key, so the cursor remembers its rank
}

// Next returns the entry of t that follows a key, or the first entry if that key is LNil. At the
// end, k is LNil.
func (c *Cursor) Next(t *lua.LTable, after lua.LValue) (k, v lua.LValue, err error) {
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

// Pairs returns an iterator over the entries of t, in the order of a Cursor.
func Pairs(t *lua.LTable) iter.Seq2[lua.LValue, lua.LValue] {
	return func(yield func(k, v lua.LValue) bool) {
		var c Cursor
		k, v, _ := c.Next(t, lua.LNil) // a cursor accepts its own keys
		for !isNil(k) && yield(k, v) {
			k, v, _ = c.Next(t, k)
		}
	}
}
