package shell

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatable"
)

// openOrdered defines the Lua functions next, table.range, table.range_size, table.size and table.equal,
// which behave as they do in replicated code.
func (s *Session) openOrdered(l *lua.LState) {
	setFunctions(l, l.G.Global, luastd.Library{"next": s.luaNext})
	setFunctions(l, l.GetGlobal("table").(*lua.LTable), luastd.Tables(dialect.HostOf, func(l *lua.LState, v lua.LValue) (luastd.Table, bool) {
		t, ok := s.tableIn(l, v)
		return luatable.Sorted{Table: t}, ok
	}, nil))
	s.openSelections(l)
}

// tableIn returns v if it is a table, or a copy of the state if v is an object.
func (s *Session) tableIn(l *lua.LState, v lua.LValue) (*lua.LTable, bool) {
	if p := proxyIn(v); p != nil {
		var err error
		v, err = s.read(l, p.name)
		s.must(l, err)
	}
	t, ok := v.(*lua.LTable)
	return t, ok
}

func (s *Session) luaNext(l *lua.LState) int {
	t, ok := s.tableIn(l, l.Get(1))
	if !ok {
		luastd.WrongType(dialect.HostOf(l), l, 1, "table")
	}
	k, err := luatable.Sorted{Table: t}.Next(l.Get(2))
	dialect.HostOf(l).Must(err)
	if k == lua.LNil {
		return Return(l, lua.LNil)
	}
	return Return(l, k, luatable.Get(t, k))
}
