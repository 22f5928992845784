package luafsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/internal/vm"
	"github.com/syncsh/syncsh/luafsm/state"
)

// All conversions precede migrate. So if a deploy or a load skips a version, migrate's part for an early version would
// follow a later version's conversion. Two rules keep that from changing rows in the wrong order.

// checkSkipped is the first rule, which needs no data: a table has a function for each pending version up to its last.
// d may be nil.
func (d *definition) checkSkipped(from int) error {
	if d == nil || d.migrate == nil {
		return nil
	}
	next := map[string]int{}
	for _, c := range d.conversions {
		missing := cmp.Or(next[c.table], from+1)
		if c.version > missing {
			return vm.Fail(command.CodeBadArgument, fmt.Sprintf("%s:%d:1: %s can't go from version %d to %d, because convert.%s[%d] would run before migrate's part for version %d. "+
				"Move what that part does to the rows into convert.%[6]s[%[8]d]; if it does nothing to them, write [%[8]d] = function(row) return row end",
				c.script, c.line, d.name, from, d.version, c.table, c.version, missing))
		}
		if c.version == missing {
			next[c.table] = missing + 1
		}
	}
	return nil
}

// guardSkipped is the second rule: migrate doesn't write to a table that has a function beyond the first pending
// version. The argument migrate runs that method, or one step of it.
func (p *program) guardSkipped(o *object, from int, migrate func() error) error {
	x, d := p.x, p.class(o)
	guard := &skipGuard{object: o.table, tables: d.tablesToConvert(from + 1)}
	if len(guard.tables) == 0 || d.migrate == nil {
		return migrate()
	}
	before := make([]*state.Table, len(guard.tables))
	for i, table := range guard.tables {
		before[i] = x.rowsOf(o, table)
	}
	writes := x.trackConverted()
	outer := writes.guard // another object's migrate may be using o
	writes.guard = guard
	err := migrate()
	writes.guard = outer
	for i := 0; i < len(before) && err == nil; i++ {
		after := x.rowsOf(o, guard.tables[i])
		createdEmpty := before[i] == nil && after != nil && after.Count(nil) == 0
		if after != before[i] && !createdEmpty {
			guard.written = guard.tables[i]
		}
	}
	if guard.written == "" {
		return err
	}
	return vm.Fail(command.CodeBadArgument, fmt.Sprintf("%s:%d:1: %s can't go from version %d to %d at once, because migrate writes to %s, which convert has already "+
		"brought beyond version %d. Move that step into convert.%[6]s, or deploy the versions in turn",
		d.migrate.script, d.migrate.line, o.name, from, d.version, guard.written, from+1))
}

// A skipGuard notices the writes within some tables of an object.
type skipGuard struct {
	object  *state.Table
	tables  []string
	written string // one of them, or ""
}

// beforeWrite precedes a write to t, which is at some depth below the state of an object.
func (g *skipGuard) beforeWrite(t, object *state.Table, depth int) {
	if object != g.object || depth == inObject {
		return
	}
	if table := t.KeyAbove(depth - 1).Text(); slices.Contains(g.tables, table) {
		g.written = table
	}
}
