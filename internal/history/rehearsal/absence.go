package rehearsal

import (
	"maps"

	lua "github.com/yuin/gopher-lua"
)

// An optional field says something about the rows that lack it, too: a user without "ban" is not
// banned. This file finds where the replay keeps a removed field in that form, and the migration does not.

// Less evidence than this could be a coincidence.
const (
	comparedRowsMin = 4
	changedRowsMin  = 2 // if all that the replay has written is alike
)

// A reading takes a column to have one symbol in each row: its value, or only whether it has one. The
// symbol for absence is nil, and false is the same to a script.
type reading struct {
	*column
	byValue bool
}

func (r reading) symbol(v lua.LValue) lua.LValue {
	switch {
	case v == nil || v == lua.LFalse:
		return nil
	case r.byValue:
		return v
	}
	return lua.LTrue
}

// symbols returns a hash of what several readings have in a row.
func symbols(readings []reading, at stage, r row) (hash uint64) {
	for _, each := range readings {
		hash = chain(hash, each.symbol(at(each.column).get(r)))
	}
	return hash
}

// mayBeOptional reports whether the new methods may keep a removed field in c.
func (w *witness) mayBeOptional(c *column, ranChunks bool) bool {
	nothingKept := c.isKeys || c.final.len() == 0 || c.final.equal(c.after)
	if nothingKept || (c.replayed.varies() && w.keptElsewhere(c)) {
		return false
	}
	// The replay may have a dropped field from a client's record, or from an old repair.
	dropped := c.before.len() > 0 && c.after.len() == 0
	return !dropped || (!ranChunks && !replacedInMigration(c))
}

// lostInOptional returns the rows in which the migration has lost what the replay keeps in c, in its
// values or in their absence.
func (w *witness) lostInOptional(c *column) *cells {
	outputs := []reading{{c, false}}
	if w.areFlags(c.final) {
		outputs = []reading{{c, true}, {c, false}}
	}
	for _, inputs := range w.sourcesFor(c) {
		for _, rows := range w.commonRows(inputs[0].column, c) {
			for _, output := range outputs {
				expected := w.expect(output, inputs, rows)
				if lost := misread(output, expected); lost.len() > 0 && !w.recoverable(output, inputs, expected) {
					return lost
				}
			}
		}
	}
	return nil
}

// misread returns the rows whose migrated symbol means something else than expected. A value that the
// replay never uses may be a default, or stand for what the old code did not record.
func misread(c reading, expected *cells) *cells {
	meaningful := map[lua.LValue]bool{} // in the replay
	standIns := new(cells)              // for those, after the migration
	unexpected := new(cells)            // the migrated values where nil is expected
	for r, want := range expected.all() {
		now := c.after.get(r)
		if want != nil {
			meaningful[want] = true
			standIns.add(r, now)
		} else if c.symbol(now) != nil {
			unexpected.add(r, now)
		}
	}
	defaults := withoutValues([]*cells{unexpected}, []*cells{standIns}, rememberedValues())[0]
	return expected.filter(func(r row, want lua.LValue) bool {
		got := c.symbol(c.after.get(r))
		meansOther := c.byValue && meaningful[got]
		replacesNil := want == nil && defaults.get(r) == nil
		return want != got && (got == nil || meansOther || replacesNil)
	})
}

// sourcesFor returns the removed fields that c may be made from: each alone, and those of a record together.
func (w *witness) sourcesFor(c *column) (sources [][]reading) {
	var records []*column
	fields := map[*column][]reading{}
	for _, source := range w.removed {
		if source.isKeys || source.object != c.object {
			continue
		}
		field := reading{source, w.areFlags(source.before)}
		sources = append(sources, []reading{field})
		if fields[source.parent] == nil {
			records = append(records, source.parent)
		}
		fields[source.parent] = append(fields[source.parent], field)
	}
	for _, record := range records {
		if len(fields[record]) > 1 {
			sources = append(sources, fields[record])
		}
	}
	return sources
}

// commonRows returns the sets of rows that may have both a source and c. Either may be in a table that
// has only some of the rows, such as a set, and the migration may move the rows to another table.
func (w *witness) commonRows(source, c *column) (sets []*cells) {
	pairs := [][2]*column{{source, c}}
	if w.keysOf(source) != w.keysOf(c) {
		pairs = append(pairs, [2]*column{source, source}, [2]*column{c, c})
	}
	for _, pair := range pairs {
		replayed := w.rowsOf(pair[1], atFinal)
		rows := w.rowsOf(pair[0], atBefore).filter(func(r row, _ lua.LValue) bool { return replayed.get(r) != nil })
		if rows.len() >= comparedRowsMin {
			sets = append(sets, rows)
		}
	}
	return sets
}

// keysOf returns the keys of the innermost table of rows that c belongs to, or nil if there is none.
func (w *witness) keysOf(c *column) *column {
	for ; c.parent != nil; c = c.parent {
		if c.parent.rows == c {
			return c.parent.keys
		}
	}
	return nil
}

// rowsOf returns the rows that could have a value in c. For a field of an object, those are the instances.
func (w *witness) rowsOf(c *column, at stage) *cells {
	if keys := w.keysOf(c); keys != nil {
		return at(keys)
	}
	used := make([]bool, len(w.instances))
	for _, other := range w.columns {
		if other.object == c.object {
			for r := range at(other).all() {
				used[r.instance()] = true
			}
		}
	}
	instances := new(cells)
	for i := range used {
		if used[i] {
			instances.add(instanceRow(i), lua.LTrue)
		}
	}
	return instances
}

// expect returns the symbols that the rows should have in the output, including those that are nil. It returns
// none unless the replay shows them to be a function of the removed inputs.
func (w *witness) expect(output reading, inputs []reading, rows *cells) *cells {
	function := w.learn(output, inputs, rows)
	if function == nil {
		return nil
	}
	expected := new(cells)
	for r := range rows.all() {
		if out, known := function[symbols(inputs, atBefore, r)]; known {
			expected.add(r, out)
		}
	}
	return expected
}

// learn returns the replay's output for each hash of the inputs, or nil if they don't evidently determine it.
//
// The rows that are older than the replay got their output from the migration in question. They count
// only if a call has changed them since.
func (w *witness) learn(output reading, inputs []reading, rows *cells) map[uint64]lua.LValue {
	oldSources, oldOutputs := w.rowsOf(inputs[0].column, atOrigin), w.rowsOf(output.column, atOrigin)
	function := map[uint64]lua.LValue{}
	distinct := map[lua.LValue]bool{}
	var changed, rewritten cells // old rows with a new output, with and without new inputs
	for r := range rows.all() {
		in, out := symbols(inputs, atBefore, r), output.symbol(output.final.get(r))
		if oldSources.get(r) != nil || oldOutputs.get(r) != nil {
			sameIn, sameOut := in == symbols(inputs, atOrigin, r), out == output.symbol(output.start.get(r))
			switch {
			case sameIn && sameOut:
				continue
			case sameIn:
				rewritten.add(r, nil)
				continue
			case !sameOut:
				changed.add(r, nil)
			}
		}
		if earlier, seen := function[in]; seen && earlier != out {
			return nil
		}
		function[in] = out
		distinct[out] = true
	}
	for r := range rewritten.all() { // as when a user is banned twice
		if out, seen := function[symbols(inputs, atBefore, r)]; !seen || out != output.symbol(output.final.get(r)) {
			return nil
		}
	}

	// What a changed row had before supplies the inputs that no call has written.
	former := map[uint64]lua.LValue{}
	contrasts := 0
	for r := range changed.all() {
		in := symbols(inputs, atOrigin, r)
		if _, seen := function[in]; !seen {
			former[in] = output.symbol(output.start.get(r))
			contrasts++
		}
	}
	if len(distinct) < 2 && contrasts < changedRowsMin {
		return nil
	}
	maps.Copy(function, former)
	return function
}

// recoverable reports whether other fields of the migrated state tell what is expected in the output.
// The migration has then kept the inputs, and the output is something that only the new code records.
func (w *witness) recoverable(output reading, inputs []reading, expected *cells) bool {
	var keepers []reading
	for _, c := range w.columns {
		if c == output.column || c.isKeys || c.after.len() == 0 {
			continue
		}
		keeper := reading{c, w.areFlags(c.after)}
		isNew := c.before.len() == 0
		if !keeper.byValue && !isNew && w.areFlags(output.final) {
			continue // that a row still has a detail, such as the reason for a ban, is no substitute for a flag
		}
		kept := new(cells)
		for r := range expected.all() {
			kept.add(r, keeper.symbol(c.after.get(r)))
		}
		if isNew || kept.isFunctionOf(inputs, atBefore) { // unrelated fields could tell the rows apart by chance
			keepers = append(keepers, keeper)
		}
	}
	return expected.isFunctionOf(keepers, atAfter)
}

// isFunctionOf reports whether no two rows have the same inputs, but different symbols.
func (c *cells) isFunctionOf(inputs []reading, at stage) bool {
	function := map[uint64]lua.LValue{}
	for r, out := range c.all() {
		in := symbols(inputs, at, r)
		if earlier, seen := function[in]; seen && earlier != out {
			return false
		}
		function[in] = out
	}
	return true
}
