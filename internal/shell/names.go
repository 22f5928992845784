package shell

import (
	"context"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// KeysAt returns the keys with the given prefix in the table at path. path[0] is the
// object's name. The node examines a limited number of keys, so the result may be partial.
func KeysAt(ctx context.Context, c Cluster, path []string, prefix string) ([]string, error) {
	return keysAt(ctx, c, path[0], stringKeys(path[1:]), prefix)
}

func stringKeys(names []string) (keys []lua.LValue) {
	for _, name := range names {
		keys = append(keys, lua.LString(name))
	}
	return keys
}

// keysAt is like KeysAt, for a path with keys of any type.
func keysAt(ctx context.Context, c Cluster, object string, path []lua.LValue, prefix string) ([]string, error) {
	query := command.AppendKeys(nil, object, luatext.EncodePath(path).Append(nil), prefix)
	v, err := values(c.Exec(ctx, wire.OpQuery, wire.Stale, query))
	if err != nil || len(v) == 0 {
		return nil, err
	}
	list, _ := v[0].(*lua.LTable)
	var names []string
	for i := 1; list != nil && i <= luatable.Len(list); i++ {
		names = append(names, lua.LVAsString(luatable.Item(list, i)))
	}
	return names, nil
}

// Keywords returns Lua's reserved words.
func Keywords() []string { return lualib.Keywords() }

// Names returns the names of all objects and variables. It returns nil if other tasks keep the
// session busy until ctx is done.
func (s *Session) Names(ctx context.Context) []string {
	return s.collectNames(ctx, func() []string {
		names := s.globalNames()
		s.locals.Range(func(name, _ any) bool {
			names = append(names, name.(string))
			return true
		})
		return names
	})
}

// collectNames calls list in a task, and returns its result, or nil once ctx is done.
func (s *Session) collectNames(ctx context.Context, list func() []string) []string {
	got := make(chan []string, 1)
	go s.do(ctx, func(*task) error {
		got <- list()
		return nil
	})
	select {
	case names := <-got:
		return names
	case <-ctx.Done():
		return nil
	}
}

func namesIn(v lua.LValue, path []lua.LValue) (names []string) {
	t, ok := v.(*lua.LTable)
	if !ok {
		return nil
	}
	if len(path) > 0 {
		return namesIn(luatable.Get(t, path[0]), path[1:])
	}
	luatable.ForEach(t, func(k, _ lua.LValue) {
		if s, ok := k.(lua.LString); ok && lualib.IsName(string(s)) && !strings.HasPrefix(string(s), "__") {
			names = append(names, string(s))
		}
	})
	return names
}

// Taken reports whether word is the name of an object or variable. Built-in functions do
// not count.
func (s *Session) Taken(ctx context.Context, word string) bool {
	if _, taken := s.Object(word); taken {
		return true
	}
	taken := false
	s.do(ctx, func(*task) error {
		v := s.variable(word)
		f, ok := v.(*lua.LFunction)
		taken = v != lua.LNil && (!ok || !f.IsG)
		return nil
	})
	return taken
}
