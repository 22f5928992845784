package shell

import (
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatable"
)

// builtinModule returns a new copy of the named built-in module, or nil.
func (s *Session) builtinModule(l *lua.LState, name string) *lua.LTable {
	if dialect.Modules[name] == nil {
		return nil
	}
	t := l.NewTable()
	for field, v := range dialect.Modules[name] {
		if u, ok := moduleUsage(name, field); ok {
			v = l.NewFunction(s.checked(u, v.(*lua.LFunction).GFunction))
		}
		t.RawSetString(field, v)
	}
	return t
}

// openModules lets require find the built-in modules. They come after package.path, so that a
// program's own module, such as utf8.lua, takes precedence. After them comes only loadLast.
func (s *Session) openModules(l *lua.LState) {
	loaders := l.GetField(l.GetGlobal("package"), "loaders").(*lua.LTable)
	luatable.SetItem(loaders, luatable.Len(loaders)+1, l.NewFunction(func(l *lua.LState) int {
		name := l.CheckString(1)
		if module, ok := deploy.LibraryModule(name); ok {
			proto, err := compileModule(module.Name, module.Source)
			s.must(l, err)
			return Return(l, l.NewFunctionFromProto(proto))
		}
		t := s.builtinModule(l, name)
		if t == nil {
			return Return(l, lua.LNil)
		}
		return Return(l, l.NewFunction(func(l *lua.LState) int { return Return(l, t) }))
	}))
	var last *lua.LFunction
	last = l.NewFunction(func(l *lua.LState) int {
		var later []lua.LValue
		for i := luatable.Len(loaders); i > 0 && luatable.Item(loaders, i) != last; i-- {
			later = slices.Insert(later, 0, luatable.Item(loaders, i))
		}
		if len(later) == luatable.Len(loaders) { // the program has wrapped this loader, so its place is unknown
			later = nil
		}
		return s.loadLast(l, later)
	})
	luatable.SetItem(loaders, luatable.Len(loaders)+1, last)
}
