package luafsm

import (
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// InitFields holds the fields that each definition's init sets, by the definition's name. A
// definition is absent if its init failed.
type InitFields map[string]fieldTree

// A fieldTree holds a table's string keys, each with those of its value.
type fieldTree map[string]fieldTree

// InitFields runs each init on a new instance, which it then rolls back.
func (m *Machine) InitFields() InitFields {
	name := "instance"
	for m.roots.named(name) != nil {
		name += "_"
	}
	fields := InitFields{}
	for _, definition := range slices.Sorted(maps.Keys(m.prog.defs)) {
		if m.prog.defs[definition].prototype != "" {
			continue
		}
		m.dryRun(command.AppendCreate(nil, 0, 0, name, definition), m.clock, nil, func() {
			if o := m.roots.named(name); o != nil && m.store.Root().GetString(nil, name) != lua.LNil {
				fields[definition] = fieldsOf(o.table)
			}
		})
	}
	for name, d := range m.prog.defs {
		if shared, ok := fields[d.prototype]; ok {
			fields[name] = shared
		}
	}
	return fields
}

func fieldsOf(t *state.Table) fieldTree {
	tree := fieldTree{}
	t.Each(nil, func(k, v lua.LValue) bool {
		if name, ok := k.(lua.LString); ok {
			tree[string(name)] = nil
			if inner, ok := state.TableOf(v); ok {
				tree[string(name)] = fieldsOf(inner)
			}
		}
		return true
	})
	return tree
}

// Forgotten returns the paths that the new init sets, but that the named objects lack after
// their migration. It leaves out a field that the old init set too and that was gone before the
// migration, since methods may remove it. Instances that lack the same field are reported once.
// unknown lists the definitions whose new init failed.
func Forgotten(before, after *Version, oldInit, newInit InitFields, objects []string) (paths, unknown []string) {
	reported := map[string]bool{}
	for _, name := range objects {
		definition := after.roots.named(name).class
		var visit func(path []lua.LValue, old, now fieldTree)
		visit = func(path []lua.LValue, old, now fieldTree) {
			for _, field := range slices.Sorted(maps.Keys(now)) {
				path := append(slices.Clip(path), lua.LString(field))
				if valueAt(after.state, path) != lua.LNil {
					visit(path, old[field], now[field])
					continue
				}
				if _, wasSet := old[field]; wasSet && valueAt(before.state, path) == lua.LNil {
					continue
				}
				if key := briefPath(append([]lua.LValue{lua.LString(definition)}, path[1:]...)); !reported[key] {
					reported[key] = true
					paths = append(paths, briefPath(path))
				}
			}
		}
		if fields, ok := newInit[definition]; ok {
			visit([]lua.LValue{lua.LString(name)}, oldInit[definition], fields)
		} else if !slices.Contains(unknown, definition) {
			unknown = append(unknown, definition)
		}
	}
	return paths, unknown
}
