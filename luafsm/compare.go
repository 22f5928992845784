package luafsm

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// Compare returns the paths at which the named objects (all, if none are named) differ
// between two versions, which may come from different machines. Differences beyond the
// first thousand are only counted.
func Compare(before, after *Version, objects []string) (changes []command.Changed, leftOut uint64, err error) {
	for _, name := range objects {
		if before.roots.named(name) == nil && after.roots.named(name) == nil {
			return nil, 0, &command.Error{Code: command.CodeNotFound, Message: fmt.Sprintf("no object %q", name)}
		}
	}
	if len(objects) == 0 {
		objects = slices.Concat(before.roots.names(), after.roots.names())
		slices.Sort(objects)
		objects = slices.Compact(objects)
	}
	var e command.Explanation
	c := differ{seen: explained{before: before, view: after.state, e: &e}}
	for _, name := range objects {
		c.path = append(c.path[:0], lua.LString(name))
		c.values(objectIn(before, name), objectIn(after, name))
	}
	return e.Changes, e.LeftOut, nil
}

func objectIn(v *Version, name string) lua.LValue {
	if o := v.roots.named(name); o != nil {
		return o.table.UserData()
	}
	return lua.LNil
}

type differ struct {
	seen explained
	path []lua.LValue
}

func (c *differ) values(old, now lua.LValue) {
	a, isTable := state.TableOf(old)
	b, both := state.TableOf(now)
	if !isTable || !both {
		if old != now {
			c.seen.add(c.path, old, now)
		}
		return
	}
	below := func(k, old, now lua.LValue) {
		c.path = append(c.path, k)
		c.values(old, now)
		c.path = c.path[:len(c.path)-1]
	}
	a.Each(c.seen.before.state, func(k, v lua.LValue) bool {
		below(k, v, b.Get(c.seen.view, k))
		return true
	})
	b.Each(c.seen.view, func(k, v lua.LValue) bool {
		if a.Get(c.seen.before.state, k) == lua.LNil {
			below(k, lua.LNil, v)
		}
		return true
	})
}
