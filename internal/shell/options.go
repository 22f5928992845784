package shell

import (
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// openUsages makes each function that syncsh adds to Lua warn about options that it ignores.
func (s *Session) openUsages() {
	for _, u := range luastd.Usages {
		if f, ok := s.builtin(u.Name).(*lua.LFunction); ok { // builtinModule handles the modules
			f.GFunction = s.checked(u, f.GFunction)
		}
	}
}

// checked returns f, extended to warn about the options that u does not accept.
func (s *Session) checked(u luastd.Usage, f lua.LGFunction) lua.LGFunction {
	return func(l *lua.LState) int {
		if options, ok := l.Get(u.OptionsAt).(*lua.LTable); ok {
			for k, v := range luatable.Pairs(options) {
				if text := u.WrongOption(s.Text(k), luatext.TypeName(v)); text != "" {
					s.warn(l, diag.IgnoredArgument, "%s", text)
				}
			}
		}
		return f(l)
	}
}

// moduleUsage returns the usage of a function in a built-in module. Most have none.
func moduleUsage(module, function string) (luastd.Usage, bool) {
	name := strings.TrimPrefix(module, "syncsh.") + "." + function
	i := slices.IndexFunc(luastd.Usages, func(u luastd.Usage) bool { return u.Name == name })
	if i < 0 {
		return luastd.Usage{}, false
	}
	return luastd.Usages[i], true
}
