package state

import (
	"unique"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// This file serves programs that represent a table as a *lua.LUserData. A table stores such a
// value as it is given, and TableOf accepts it.

// Metatable is the gopher-lua metatable of the values that Table.UserData returns. If a program sets
// it, before any table is created, the package returns all tables in that form. Package luafsm
// can't be used then.
//
// Deprecated: Pass any *Table to LState.SetMetatable, which applies to all of them.
var Metatable lua.LValue = lua.LNil

// UserData returns a userdata that stands for the table. It always returns the same pointer.
//
// Deprecated: A *Table is a lua.LValue itself.
func (t *Table) UserData() *lua.LUserData {
	// A handle is a pointer to the one copy of its value. Unlike a field, it costs other tables nothing.
	handle := unique.Make(lua.LUserData{Value: t, Metatable: Metatable})
	return *(**lua.LUserData)(unsafe.Pointer(&handle))
}

// NewList is like EmptyList, but returns the table's userdata.
//
// Deprecated: Use EmptyList.
func (s *Store) NewList() *lua.LUserData { return s.EmptyList().UserData() }

// value returns the Lua value for a table that this package has created.
func (t *Table) value() lua.LValue {
	if Metatable != lua.LNil {
		return t.UserData()
	}
	return t
}
