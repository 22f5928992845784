package luafsm

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/luafsm/state"
)

// A Cell is an entry of a table in an object's state.
type Cell struct {
	Key      lua.LValue
	Value    lua.LValue // lua.LNil if the entry holds a table
	TableKey lua.LValue // the key of the table that has the entry; lua.LNil for a field of the object
	InList   bool       // the key is one of 1, 2, ... up to the table's length
	Depth    int        // 0 for a field of the object
	Parent   *Cell      // the entry that holds the table; nil for a field of the object
}

// Walk visits every entry of an object, at any depth, in the order of the keys. An entry that holds a table
// follows that table's entries. It visits none if there is no such object.
func (v *Version) Walk(object string, visit func(Cell)) {
	if root, ok := state.TableOf(objectIn(v, object)); ok {
		v.walk(root, nil, visit)
	}
}

func (v *Version) walk(t *state.Table, parent *Cell, visit func(Cell)) {
	length := lua.LNumber(t.Len(v.state))
	for r := t.Range(v.state, lua.LNil, false); ; {
		key, value, ok := r.Next()
		if !ok {
			return
		}
		n, isNumber := key.(lua.LNumber)
		inList := isNumber && n >= 1 && n <= length && isSafeUint(float64(n))
		cell := Cell{Key: key, Value: value, TableKey: lua.LNil, InList: inList, Parent: parent}
		if parent != nil {
			cell.TableKey = parent.Key
			cell.Depth = parent.Depth + 1
		}
		if inner, isTable := state.TableOf(value); isTable {
			cell.Value = lua.LNil
			v.walk(inner, new(cell), visit)
		}
		visit(cell)
	}
}
