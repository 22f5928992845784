package luafsm

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/luafsm/state"
)

// A Cell is an entry of a table in an object's state.
type Cell struct {
	Key    lua.LValue
	Value  lua.LValue // lua.LNil if the entry holds a table
	InList bool       // the key is one of 1, 2, ... up to the table's length

	table *state.Table // the one that the entry holds, or nil
	view  *state.Version
}

// Cell returns the entry that holds an object's state. It holds no table if there is no such object.
func (v *Version) Cell(object string) Cell {
	root, _ := state.TableOf(objectIn(v, object))
	return Cell{Key: lua.LString(object), Value: lua.LNil, table: root, view: v.state}
}

// Each visits the entries of the table that c holds, if any, in the order of their keys.
func (c Cell) Each(visit func(Cell)) {
	t := c.table
	if t == nil {
		return
	}
	length := t.Len(c.view)
	visitEntry := func(key, value lua.LValue) bool {
		n, isNumber := key.(lua.LNumber)
		inList := isNumber && n >= 1 && n <= lua.LNumber(length) && isSafeUint(float64(n))
		cell := Cell{Key: key, Value: value, InList: inList, view: c.view}
		if inner, isTable := state.TableOf(value); isTable {
			cell.Value = lua.LNil
			cell.table = inner
		}
		visit(cell)
		return true
	}
	if length == 0 || length == t.Count(c.view) { // Each has the same order then, and doesn't search for every key
		t.Each(c.view, visitEntry)
		return
	}
	for r := t.Range(c.view, lua.LNil, false); ; {
		key, value, ok := r.Next()
		if !ok {
			return
		}
		visitEntry(key, value)
	}
}
