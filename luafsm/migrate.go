package luafsm

import (
	"fmt"

	"github.com/syncsh/syncsh/internal/command"
	lua "github.com/yuin/gopher-lua"
)

// migrateAtOnce runs the migrate method of an object that is not migrated in steps.
//
// A dry run also looks for signs that the state is left unmigrated. Dry runs are not logged,
// so these checks need no quirk.
func (u *upgrade) migrateAtOnce(o *object, d *definition, from int) error {
	if !u.m.current.dry {
		return u.p.method(o, d.migrate, lua.LNumber(from))
	}
	warn := func(format string, args ...any) {
		if o.name == d.name { // once for an object and all its instances
			u.line(command.Warning+format, args...)
		}
	}
	if d.migrate == nil {
		warn("%s: version %d has no function migrate, so the state stays as it is; if that is intended, define an empty one", o.name, d.version)
		return nil
	}
	if params := d.migrate.arguments(); len(params) < 2 || params[1] == "..." {
		return u.p.method(o, d.migrate, lua.LNumber(from))
	}
	x, unfinished := u.p.x, false
	x.mode, x.object = modeReplicated, o.name
	err := x.run(func() {
		call(x.L, d.migrate.fn, 1, o.table.UserData(), lua.LNumber(from))
		unfinished = lua.LVAsBool(x.L.Get(-1))
		x.L.Pop(1)
	})
	if err == nil && unfinished {
		return &failure{command.CodeBadArgument, fmt.Sprintf("%s:%d:1: %s:migrate returned a cursor, but would not be called again; add stepwise = true to the object's options",
			d.migrate.script, d.migrate.line, d.name)}
	}
	warn("%s:migrate takes a cursor, but runs only once without stepwise = true", o.name)
	return err
}
