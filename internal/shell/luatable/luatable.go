// Package luatable makes the cost of a table in client code follow its number of entries.
//
// gopher-lua fills a table's array up to any integer key, and never forgets a key that was
// removed. This package keeps gopher-lua's tables and their order, but stores scattered integer
// keys apart from the array (integers.go), and drops removed keys (keys.go).
//
// # Caller's obligations
//
// Call Enable on a Lua state before it runs any code. Go code must use this package for every
// table that client code can reach, because the methods of lua.LTable don't see scattered keys.
// RawGetString and RawSetString remain valid, and so does filling a new table from 1 upwards. In the
// shell itself, internal/test/arch allows only those two methods.
//
// As with a Lua state, one goroutine may use a table at a time, even to iterate over it.
package luatable

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luacode"
)

// A table is a lua.LTable with its fields exposed.
type table luacode.TableParts

func open(t *lua.LTable) *table { return (*table)(luacode.PartsOf(t)) }

// A tableExtras holds what a table needs beyond gopher-lua's fields. Plain lists and records have none.
//
// A lua.LTable has no spare field, so the extras are the first element of its Keys. To gopher-lua, they
// look like a key that was removed.
type tableExtras struct {
	scattered scattered
	arrayGap  gap
	history   keyHistory
	index     keyIndex
	listLoop  cursor // see listIterator
}

func (*tableExtras) String() string       { return "extras" }
func (*tableExtras) Type() lua.LValueType { return lua.LTUserData }

// extras returns the table's extras, or nil.
func (t *table) extras() *tableExtras {
	if len(t.Keys) == 0 {
		return nil
	}
	x, _ := t.Keys[0].(*tableExtras)
	return x
}

// ensureExtras returns the table's extras, and adds them if it has none.
func (t *table) ensureExtras() *tableExtras {
	x := t.extras()
	if x == nil {
		x = new(tableExtras)
		t.setKeys(x, t.Keys)
	}
	return x
}

func isNil(v lua.LValue) bool {
	_, ok := v.(*lua.LNilType)
	return ok
}

// Get returns t[k], ignoring the metatable.
func Get(t *lua.LTable, k lua.LValue) lua.LValue {
	if i := smallInteger(k); i > 0 {
		return open(t).integer(i)
	}
	return t.RawGetH(k)
}

// Item is like Get, for an integer key.
func Item(t *lua.LTable, i int) lua.LValue {
	if 0 < i && i < smallLimit {
		return open(t).integer(i)
	}
	return t.RawGetH(lua.LNumber(i))
}

// ValidKey reports whether k is neither nil nor NaN.
func ValidKey(k lua.LValue) bool {
	if n, ok := k.(lua.LNumber); ok {
		return n == n
	}
	return !isNil(k)
}

// Set assigns t[k], ignoring the metatable. The key must be valid.
func Set(t *lua.LTable, k, v lua.LValue) {
	if i := smallInteger(k); i > 0 {
		open(t).setInteger(i, v)
	} else {
		setHashed(t, k, v)
	}
}

// SetItem is like Set, for an integer key.
func SetItem(t *lua.LTable, i int, v lua.LValue) {
	if 0 < i && i < smallLimit {
		open(t).setInteger(i, v)
	} else {
		setHashed(t, lua.LNumber(i), v)
	}
}

// Size returns the number of entries.
func Size(t *lua.LTable) int {
	parts := open(t)
	n := parts.hashed()
	for _, v := range parts.Array {
		if !isNil(v) {
			n++
		}
	}
	if x := parts.extras(); x != nil {
		n += len(x.scattered.keys)
	}
	return n
}

// ForEach calls f for every entry, in no particular order. f must not add or remove entries.
func ForEach(t *lua.LTable, f func(k, v lua.LValue)) {
	t.ForEach(f)
	if x := open(t).extras(); x != nil {
		for _, i := range x.scattered.keys {
			f(lua.LNumber(i), x.scattered.values[i])
		}
	}
}
