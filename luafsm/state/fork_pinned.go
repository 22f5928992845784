package state

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// PinnedGrowth returns by how many bytes a fork's transaction increases the pinned bytes of the named sections. Only
// Store.Admit may call it. Unless exact is set, the result is an upper bound, which saves reading the deleted tables.
//
// It leaves out what a large table pins for having many tiny entries. That depends on the table's size, which a fork
// could learn only by reading all of it.
func (s *Store) PinnedGrowth(sections []string, exact bool) int64 {
	f := s.fork
	counts := func(own *Table) bool {
		if own.is(section) {
			return slices.Contains(sections, own.place().s)
		}
		return own.isWithin(sections, parentNow)
	}
	var units int64
	for t, own := range f.made {
		from := f.origins[own]
		switch {
		case own.is(section) || !slices.Contains(sections, from.section):
		case counts(own):
			units += pinnedByTable(own, f.view, own.h.isNested()) - pinnedByTable(t, f.base, from.nested)
		case exact:
			units -= s.pinnedByDeleted(t, from.nested)
		}
	}
	for _, own := range f.fresh {
		if counts(own) {
			units += pinnedByTable(own, f.view, own.h.isNested())
			own.at(f.view).eachValue(func(k key, v lua.LValue) bool {
				units += pinnedByEntry(k, v)
				return true
			})
		}
	}
	for i := s.frames[len(s.frames)-1].log; i < s.log.n; i++ {
		if e := s.log.item(i); e.t.is(forked) && counts(e.t) {
			units += pinnedByEntry(e.key, e.new.value()) - pinnedByEntry(e.key, e.old.value())
		}
	}
	return units * pinnedUnit
}

// pinnedByTable returns the units that a table pins as view sees it, without its key and its entries.
func pinnedByTable(t *Table, view *Version, nested bool) int64 {
	switch entries, small := smallSizes(t, view); {
	case !small:
		return int64(pinnedUnits(pinnedTableBytes))
	case !nested:
		return int64(pinnedUnits(min(EntryBytes+TableBytes+entries.unpacked, pinnedTableBytes)))
	}
	return 0
}

// pinnedByEntry returns the units that an entry pins, without those of a nested table. v is nil if there is no entry.
func pinnedByEntry(k key, v lua.LValue) int64 {
	switch v := v.(type) {
	case nil:
		return 0
	case lua.LString:
		return int64(max(pinnedText(len(k.s)+len(v)), pinnedKey(len(k.s))))
	case lua.LNumber, lua.LBool:
		return int64(max(pinnedText(len(k.s)), pinnedKey(len(k.s))))
	}
	return int64(pinnedKey(len(k.s)))
}

// pinnedByDeleted returns the units that a table pinned in the version, without the nested tables that the fork has accessed.
func (s *Store) pinnedByDeleted(t *Table, nested bool) int64 {
	base := s.fork.base
	units := pinnedByTable(t, base, nested)
	t.at(base).eachValue(func(k key, v lua.LValue) bool {
		units += pinnedByEntry(k, v)
		if sub, ok := readableTable(base, v); ok && s.tableIn(v) == nil {
			units += s.pinnedByDeleted(sub, true)
		}
		return true
	})
	return units
}
