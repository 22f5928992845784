package luafsm

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// noteAdopted adds a line to a dry run's report if o has outlived its prototype, and now gets the
// methods of a new object with that name.
func (u *upgrade) noteAdopted(o *object, d *definition) {
	if u.m.roots.named(d.name) == nil && u.m.roots.named(o.name) != nil && u.m.prog.class(o) == nil {
		u.lineAbout(o, "an instance of the "+d.name+" that was dropped; it gets the new methods and keeps its state, so init does not run")
	}
}

// noteNotRun adds to a dry run's report which new code of an object does not run, because the
// object keeps its version.
func (u *upgrade) noteNotRun(o *object, d *definition) {
	old := u.m.prog.class(o)
	if old == nil {
		if existed := u.m.roots.named(o.name) != nil; existed && d.init != nil {
			u.line("%s: defined again with the state that it had, so init does not run; to start over, drop %s and deploy again", o.name, o.name)
		}
		return
	}
	if sameInit(old.init, d.init) && !sameHelpers(old.init, d.init) {
		u.line("%s: a variable, function or module that init uses has changed, but init runs for new objects only", o.name)
	}
	switch {
	case d.migrate == nil || sameInit(old.migrate, d.migrate) && sameHelpers(old.migrate, d.migrate):
	case u.stillMigrates(d): // tested only after a change, because it may visit every instance
	case !sameInit(old.migrate, d.migrate):
		u.line("%s: migrate has changed, but does not run because the version is still %d", o.name, d.version)
	default:
		u.line("%s: a variable, function or module that migrate uses has changed, but the version is still %d", o.name, d.version)
	}
}

// stillMigrates reports whether an instance of d has yet to finish its migration.
func (u *upgrade) stillMigrates(d *definition) (found bool) {
	for _, section := range []string{sectionMigrating, sectionHalted} {
		u.m.store.Section(section).Each(nil, func(name, _ lua.LValue) bool {
			o := u.roots.named(name.String())
			found = found || o != nil && u.p.class(o) == d
			return !found
		})
	}
	return found
}

// sameHelpers reports whether two methods with the same code use equal variables of their scripts.
// Loading has created these within its budget, which therefore bounds the work.
func sameHelpers(a, b *method) bool {
	if a == nil {
		return true
	}
	type pair struct{ a, b lua.LValue }
	seen := map[lua.LValue]bool{}
	for todo := []pair{{a.fn, b.fn}}; len(todo) > 0; todo = todo[1:] {
		v, w := todo[0].a, todo[0].b
		f, isFunction := v.(*lua.LFunction)
		t, isTable := state.TableOf(v)
		switch {
		case v.Type() != w.Type():
			return false
		case seen[v]:
		case isFunction:
			seen[v] = true
			g := w.(*lua.LFunction)
			if f.IsG != g.IsG || f != g && (isShared[f] || isShared[g]) {
				return false
			}
			if f.IsG { // any other Go function is created anew for each program
				continue
			}
			if !sameCode(f.Proto, g.Proto) || len(f.Upvalues) != len(g.Upvalues) {
				return false
			}
			for i := range f.Upvalues {
				todo = append(todo, pair{f.Upvalues[i].Value(), g.Upvalues[i].Value()})
			}
		case isTable:
			seen[v] = true
			other, ok := state.TableOf(w)
			if !ok || t.Count(nil) != other.Count(nil) {
				return false
			}
			if meta, otherMeta := t.Metatable(), other.Metatable(); meta != nil && otherMeta != nil {
				todo = append(todo, pair{meta.UserData(), otherMeta.UserData()})
			} else if meta != otherMeta {
				return false
			}
			t.Each(nil, func(key, value lua.LValue) bool {
				if key.Type() != lua.LTUserData && key.Type() != lua.LTFunction { // these differ between programs
					todo = append(todo, pair{value, other.Get(nil, key)})
				}
				return true
			})
		case v.Type() != lua.LTUserData && v.String() != w.String():
			return false
		}
	}
	return true
}

// migrateAtOnce runs the migrate method of an object that is not migrated in steps.
//
// A dry run also looks for signs that the state is left unmigrated. Dry runs are not logged,
// so these checks need no quirk.
func (u *upgrade) migrateAtOnce(o *object, d *definition, from int) error {
	if !u.m.current.dry {
		return u.p.method(o, d.migrate, lua.LNumber(from))
	}
	warn := func(format string, args ...any) {
		// One warning serves an object and all its instances. It names an instance only if the object's
		// own version does not change.
		was := u.m.roots.named(d.name)
		if (o.name == d.name || was == nil || was.version == d.version) && !slices.Contains(u.warned, d) {
			u.warned = append(u.warned, d)
			u.line(command.Warning+format, args...)
		}
	}
	if d.migrate == nil {
		warn("%s: version %d has no function migrate, so the state stays as it is; if that is intended, define an empty one", o.name, d.version)
		return nil
	}
	unfinished, err := u.p.tryMethod(o, d.migrate, lua.LNumber(from))
	if params := d.migrate.arguments(); len(params) < 2 || params[1] == "..." {
		return err
	}
	if err == nil && unfinished {
		return &failure{command.CodeBadArgument, fmt.Sprintf("%s:%d:1: %s:migrate returned a cursor, but would not be called again; add stepwise = true to the object's options",
			d.migrate.script, d.migrate.line, d.name)}
	}
	warn("%s:migrate takes a cursor, but runs only once without stepwise = true", o.name)
	return err
}
