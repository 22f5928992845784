package shell

import (
	"context"
	"maps"
	"os"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/textfile"
)

// A moduleFile is what require has read for a module.
type moduleFile struct{ path, source string }

func (f moduleFile) edited() bool {
	source, err := textfile.ReadFile(f.path)
	return err == nil && string(source) != f.source
}

// RenewModules loads the modules that client code has required again, if one of their files was
// edited. It renews all, since they may require each other. Globals and top-level locals that hold a
// module get the new one. If a module fails to load, the old ones stay.
func (s *Session) RenewModules(ctx context.Context) error {
	return s.do(ctx, func(t *task) error {
		files := maps.Clone(s.required)
		if !slices.ContainsFunc(slices.Collect(maps.Values(files)), moduleFile.edited) {
			return nil
		}
		l := t.thread
		loaded := l.GetField(l.Get(lua.RegistryIndex), "_LOADED").(*lua.LTable)
		old := map[string]lua.LValue{}
		for name, file := range files {
			if _, err := os.Stat(file.path); err == nil {
				old[name] = loaded.RawGetString(name)
				loaded.RawSetString(name, lua.LNil)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(old)) {
			if _, err := Call(l, s.variable("require"), lua.LString(name)); err != nil {
				for name, module := range old {
					loaded.RawSetString(name, module)
				}
				s.required = files
				return err
			}
		}
		for name, module := range old {
			if module.Type() == lua.LTTable || module.Type() == lua.LTFunction {
				s.reassign(module, loaded.RawGetString(name))
			}
		}
		return nil
	})
}

// reassign sets the globals and top-level locals that hold one value to another.
func (s *Session) reassign(old, now lua.LValue) {
	globals := s.lua.G.Global
	luatable.ForEach(globals, func(name, value lua.LValue) {
		if value == old {
			luatable.Set(globals, name, now)
		}
	})
	for _, v := range s.locals.Range {
		if local := v.(*lua.Upvalue); local.Value() == old {
			local.SetValue(now)
		}
	}
}
