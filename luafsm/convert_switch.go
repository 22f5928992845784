package luafsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/internal/schema"
	"github.com/syncsh/syncsh/luafsm/internal/vm"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// adoptShadows puts the converted tables and their indexes in place, in the deploy's transaction. It takes the same time
// whatever their size.
func (u *upgrade) adoptShadows(changed []*object) error {
	x := u.p.x
	writes := x.trackConverted()
	x.tracker.writing = true
	defer func() { x.tracker.writing = false }()
	u.checked = map[*state.Table]*schema.Type{}
	for _, o := range slices.SortedFunc(slices.Values(changed), func(a, b *object) int { return cmp.Compare(a.name, b.name) }) {
		tables := u.p.converts[o.class].tables
		if len(tables) == 0 {
			continue
		}
		shadow := u.m.shadowOf(o)
		for _, table := range tables {
			if err := u.adoptShadow(o, shadow, table); err != nil {
				return err
			}
		}
		writes.adopted[shadow.table] = o.table
		must(u.m.store.Section(sectionShadows).SetString(o.name, lua.LNil))
		if err := x.CheckWrites(); err != nil {
			return err
		}
	}
	return nil
}

func (u *upgrade) adoptShadow(o, shadow *object, table string) error {
	x := u.p.x
	old, rows := x.rowsOf(o, table), u.m.shadowRows(o, table)
	if rows == nil || (old != nil && old.Count(nil) != rows.Count(nil)) { // in a malformed dump
		return vm.Fail(command.CodeScript, fmt.Sprintf("the conversion of %s.%s is incomplete; deploy again", o.name, table))
	}
	must(shadow.table.SetString(table, lua.LNil))
	if old != nil {
		must(o.table.SetString(table, rows))
		u.checked[rows] = u.p.class(o).schema.RowsIn(table)
	}
	for _, ix := range u.p.indexesOn(o, table) {
		from, to := x.stored(shadow, ix), x.stored(o, ix)
		from.entries.moveTo(to.entries)
		from.duplicates.moveTo(to.duplicates)
	}
	if o.class == o.name {
		u.lineAbout(o, "converts "+table)
	}
	return nil
}

func (s slot) moveTo(other slot) {
	v := s.section.GetString(nil, s.key)
	s.set(lua.LNil)
	other.set(v)
}

// convertedWrites is what a tracker needs for the init and migrate methods that follow conversions.
type convertedWrites struct {
	// adopted maps the holder of an object's shadows to the object's state. Until the commit, parent links still lead
	// from the converted rows to that holder.
	adopted map[*state.Table]*state.Table
	guard   *skipGuard // may be nil
}

// trackConverted returns the convertedWrites of the open transaction, and starts the tracker if no index has needed it.
func (x *exec) trackConverted() *convertedWrites {
	if !x.tracker.active {
		x.tracker.start(x, nil, x.upkeepBudget())
	}
	if x.tracker.converted == nil {
		x.tracker.converted = &convertedWrites{adopted: map[*state.Table]*state.Table{}}
	}
	return x.tracker.converted
}

// beforeWrite precedes a write to t. It returns the object's state that takes the place of t's home, which may be nil.
func (w *convertedWrites) beforeWrite(t, home *state.Table) *state.Table {
	if w.guard != nil {
		object, depth := t.Home(state.DepthMax)
		w.guard.beforeWrite(t, cmp.Or(w.adopted[object], object), depth)
	}
	return cmp.Or(w.adopted[home], home)
}

// unconverted reports whether p is that of a dry run which has left the rows in their old shape.
func (p *program) unconverted() bool { return p.unbuilt && len(p.converts) > 0 }
