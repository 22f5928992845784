package vm

import (
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// orderedFunctions are table.range, table.range_size, table.size and table.equal, shared with client code.
var orderedFunctions = luastd.Tables(hostOf, func(L *lua.LState, v lua.LValue) (luastd.Table, bool) {
	t, ok := state.TableOf(v)
	if !ok {
		return nil, false
	}
	return viewed{t, ThreadOf(L).View}, true
}, func(L *lua.LState) bool { return !ThreadOf(L).Bounds.Has(quirk.NoPositions) })

// viewed is a table paired with the state version that the running code reads.
type viewed struct {
	t    *state.Table
	view *state.Version
}

func (v viewed) Get(k lua.LValue) lua.LValue           { return v.t.Get(v.view, k) }
func (v viewed) Is(other lua.LValue) bool              { return state.Same(v.t, other) }
func (v viewed) Size() int                             { return v.t.Count(v.view) }
func (v viewed) Each(yield func(k, v lua.LValue) bool) { v.t.Each(v.view, yield) }

func (v viewed) Walk(from, end lua.LValue, reverse bool) func() (k, v lua.LValue, ok bool) {
	return v.WalkAfter(0, from, end, reverse)
}

func (v viewed) Count(from, to lua.LValue) int { return v.t.CountRange(v.view, from, to) }

func (v viewed) WalkAfter(n int, from, end lua.LValue, reverse bool) func() (k, v lua.LValue, ok bool) {
	r := v.t.Range(v.view, from, reverse)
	r.Until(end)
	if !r.Skip(n) {
		return nil
	}
	return r.Next
}
