package luafsm

// This file has the exported names that remain only because a release has promised them.

import (
	"maps"
	"math"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
)

// Dropped returns the strings and numbers that an object has in one version and nowhere in another,
// not even as a key, and how often each occurs. A key whose value is true counts as a value, because
// that is how a set holds its members. If withKeys is set, so does every string key.
//
// Its memory grows with the object, so it is meant for offline tools and not for a node.
//
// Deprecated: syncsh no longer uses it; see Version.Walk.
func Dropped(from, to *Version, object string, withKeys bool) map[lua.LValue]int {
	dropped := map[lua.LValue]int{}
	eachEntry(from, lua.LNil, objectIn(from, object), func(key, value lua.LValue) {
		if value == lua.LTrue {
			value = key
		} else if withKeys && key.Type() == lua.LTString {
			dropped[key]++
		}
		n, isNumber := value.(lua.LNumber)
		if value.Type() == lua.LTString || isNumber && !math.IsNaN(float64(n)) { // a map can't look up NaN
			dropped[value]++
		}
	})
	eachEntry(to, lua.LNil, objectIn(to, object), func(key, value lua.LValue) {
		delete(dropped, key)
		delete(dropped, value)
	})
	return dropped
}

// Members returns the keys whose value is true, anywhere in an object. Like Dropped, it is meant
// for offline tools.
//
// Deprecated: syncsh no longer uses it.
func Members(v *Version, object string) map[lua.LValue]bool {
	members := map[lua.LValue]bool{}
	eachEntry(v, lua.LNil, objectIn(v, object), func(key, value lua.LValue) {
		if value == lua.LTrue {
			members[key] = true
		}
	})
	return members
}

// Numbers returns the numbers that an object stores as values. Like Dropped, it is meant for offline
// tools.
//
// Deprecated: syncsh no longer uses it.
func Numbers(v *Version, object string) map[float64]bool {
	numbers := map[float64]bool{}
	eachEntry(v, lua.LNil, objectIn(v, object), func(_, value lua.LValue) {
		if n, ok := value.(lua.LNumber); ok {
			numbers[float64(n)] = true
		}
	})
	return numbers
}

// eachEntry visits an entry and, if its value is a table, all the entries below it.
func eachEntry(v *Version, key, value lua.LValue, visit func(key, value lua.LValue)) {
	visit(key, value)
	if t, ok := state.TableOf(value); ok {
		t.Each(v.state, func(key, value lua.LValue) bool {
			eachEntry(v, key, value, visit)
			return true
		})
	}
}

// Defined returns the sorted names of the objects that a script defines.
//
// Deprecated: It served a check that no longer exists.
func (o Outline) Defined(script string) (objects []string) {
	for name, d := range o.prog.defs {
		if d.script == script {
			objects = append(objects, name)
		}
	}
	slices.Sort(objects)
	return objects
}

// HasField reports whether an object has a top-level field in the machine's current state, which
// lacks the changes of a trial.
//
// Deprecated: It served a check that no longer exists.
func (o Outline) HasField(object, field string) bool {
	found := o.roots.named(object)
	return found != nil && found.table.GetString(nil, field) != lua.LNil
}

// Lacking returns the first instance of the named object for which HasField is false, or "".
//
// Deprecated: It served a check that no longer exists.
func (o Outline) Lacking(name, field string) (lacking string) {
	if len(o.instances) == 0 {
		o.roots.each(func(instance *object) {
			if d := o.prog.class(instance); d != nil && !instance.migrating {
				o.instances[d.name] = append(o.instances[d.name], instance)
			}
		})
	}
	for _, instance := range o.instances[name] {
		if (lacking == "" || instance.name < lacking) && instance.table.GetString(nil, field) == lua.LNil {
			lacking = instance.name
		}
	}
	return lacking
}

// Replaced returns the position of a definition's init or migrate that a later one has replaced. The
// script is "" if there is none.
//
// Deprecated: It served a check that no longer exists.
func (o Outline) Replaced(definition, method string) (script string, line int) {
	if d := o.prog.defs[definition]; d != nil && d.replaced[method] != nil {
		return d.replaced[method].script, d.replaced[method].line
	}
	return "", 0
}

// Lacks reports whether there is a definition with this name, and it does not have the method,
// which may be init or migrate.
//
// Deprecated: It served a check that no longer exists.
func (o Outline) Lacks(definition, method string) bool {
	switch d := o.prog.defs[definition]; {
	case d == nil:
		return false
	case method == "init" && d.init != nil, method == "migrate" && d.migrate != nil:
		return false
	default:
		return d.methods[method] == nil
	}
}

// LacksOption reports whether there is a definition with this name, and it was not given the option.
//
// Deprecated: It served a check that no longer exists.
func (o Outline) LacksOption(definition, option string) bool {
	d := o.prog.defs[definition]
	return d != nil && !slices.Contains(d.options, option)
}

// Callable reports whether the value at a path in a module's table is known to be a function, or
// a table with __call.
//
// Deprecated: It served a check that no longer exists.
func (o Outline) Callable(script string, path []string) bool {
	v := o.export(script, path)
	if v == nil {
		return false
	}
	if t, ok := state.TableOf(v); ok {
		return t.Metatable() != nil && t.Metatable().GetString(nil, "__call") != lua.LNil
	}
	return v.Type() == lua.LTFunction
}

// Position returns the script and line that define a method's function.
//
// Deprecated: It served a check that no longer exists.
func (o Outline) Position(object, method string) (script string, line int) {
	if m := o.method(object, method); m != nil {
		return m.script, m.line
	}
	return "", 0
}

// A MethodSite is the place at which the function of a definition's method is written.
type MethodSite struct {
	Definition, Name string
	Kind             command.MethodKind // Local for init and migrate
	Script           string
	Line             int
}

// AddedByModules returns the methods, including init and migrate, whose functions are not in the
// script that defines their object.
//
// Deprecated: It served a check that no longer exists.
func (o Outline) AddedByModules() (sites []MethodSite) {
	for _, name := range slices.Sorted(maps.Keys(o.prog.defs)) {
		d := o.prog.defs[name]
		for _, m := range slices.Concat(d.order, []*method{d.init, d.migrate}) {
			if m == nil || m.script == d.script {
				continue
			}
			site := MethodSite{name, m.name, m.kind, m.script, m.line}
			if m == d.init || m == d.migrate {
				site.Kind = kindLocal
			}
			sites = append(sites, site)
		}
	}
	return sites
}

// ModuleLacks reports whether module is built in, but has no field of the given name.
//
// Deprecated: It served a check that no longer exists.
func ModuleLacks(module, field string) bool {
	_, has := builtinModules[module][field]
	return IsModule(module) && !has
}
