package rehearsal

import (
	"maps"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/luafsm"
)

// This file decides whether a migration loses data. Only its author knows what it may remove, and has
// said so in the new methods. So the replay decides for the data that it wrote itself (witness.go). For
// older data there is no evidence: what disappears is listed, and only rows count as a loss.

// A Removal counts what a migration removes at a path.
type Removal struct {
	Path  string // such as book.rows[*].paid; instances appear as their prototype
	Count int
	Unit  string // "row" or "value"
}

// A Loss describes an object whose migration loses data.
type Loss struct {
	Object  string
	Removal // one of possibly several
	// Witnessed is set if the replay keeps the data. Otherwise the rows are older than the replay.
	Witnessed               bool
	Before, After, Replayed int // numbers of strings, numbers and booleans, without keys
}

// judge fills in the fields of g about lost data. reference is the state at the end of the replay, or
// the migrated one if there was none. It fails only for a lack of memory.
func (s *migrated) judge(g *Migration, r replay, reference *luafsm.Version) (err error) {
	defer recoverShortage(&err)
	objects := affectedObjects(s.before, s.after)
	sheet := newSheet(objects, s.prototypeOf, s.scripts)
	valuesBefore := sheet.walk(s.before, objects, atBefore)
	g.values = sheet.walk(s.after, objects, atAfter)
	unwitnessed := slices.DeleteFunc(slices.Clone(objects), func(name string) bool { return g.Compared && !r.hadData[name] })

	losses := map[string]Loss{}
	onlyAdds := !slices.ContainsFunc(sheet.columns, func(c *column) bool { return !c.before.within(c.after) })
	if len(g.Differences) > 0 && !onlyAdds {
		sheet.walk(reference, objects, atReplayed)
		sheet.walk(r.origin, unwitnessed, atOrigin)
		sheet.walk(r.start, unwitnessed, atStart)
		for _, c := range sheet.columns {
			c.final = c.replayed
			if c.final.identical(c.start) {
				c.replayed = nil
			} else if c.start.len() > 0 { // the same migrate wrote those
				c.replayed = c.final.filter(func(at row, v lua.LValue) bool { return c.start.get(at) != v })
			}
		}
		w := newWitness(sheet)
		for _, c := range sheet.columns {
			lost, source := w.contradiction(c)
			addLosses(losses, c, sheet.countByObject(source, lost), true)
		}
		for _, c := range sheet.columns {
			if w.mayBeOptional(c, r.ranChunks) {
				addLosses(losses, c, sheet.countByObject(c, w.lostInOptional(c)), true)
			}
		}
	}

	gone := sheet.disappeared()
	changed := map[string]bool{}
	for _, c := range sheet.columns {
		counts := map[string]int{}
		total := 0
		for name, n := range gone[c] {
			changed[name] = true
			if !g.Compared || r.hadData[name] {
				counts[name] = n
				total += n
			}
		}
		if total > 0 {
			g.Disappears = append(g.Disappears, Removal{c.path, total, c.unit()})
		}
		if c.isKeys {
			addLosses(losses, c, counts, false)
		}
	}

	for _, name := range objects {
		if l, loses := losses[name]; loses {
			l.Before = valuesBefore[name]
			l.After = g.values[name]
			l.Replayed = countValues(reference.Cell(name))
			g.Losses = append(g.Losses, l)
		} else if changed[name] {
			g.Converted = append(g.Converted, name)
		}
	}
	return nil
}

// valuesAfter returns the result of countValues for each object that the migration changes.
func (s *migrated) valuesAfter() map[string]int {
	values := map[string]int{}
	for _, name := range affectedObjects(s.before, s.after) {
		values[name] = countValues(s.after.Cell(name))
	}
	return values
}

// countValues returns the number of strings, numbers and booleans in an entry, without keys.
func countValues(cell luafsm.Cell) (n int) {
	if cell.Value != lua.LNil {
		return 1
	}
	cell.Each(func(inner luafsm.Cell) { n += countValues(inner) })
	return n
}

// addLosses adds a loss in a column for each of the counted objects that has none yet. Missing rows say
// more than their values do, so they replace those.
func addLosses(losses map[string]Loss, c *column, counts map[string]int, witnessed bool) {
	for name, n := range counts {
		if l, known := losses[name]; !known || (witnessed && c.isKeys && l.Unit != c.unit()) {
			losses[name] = Loss{Object: name, Removal: Removal{c.path, n, c.unit()}, Witnessed: witnessed}
		}
	}
}

func (s *sheet) countByObject(c *column, some *cells) map[string]int {
	counts := map[string]int{}
	for r := range some.all() {
		counts[s.objectOf(c, r)]++
	}
	return counts
}

// disappeared counts, by column and object, the values that the migration removes and writes nowhere
// else. A row disappears if such a value is its key or in it, and its table shrinks for good.
func (s *sheet) disappeared() map[*column]map[string]int {
	var written, removed []*cells
	for _, c := range s.columns {
		if c.field != "" && c.before.len() == 0 { // a value may become a key that is also a word of the scripts
			name := new(cells)
			name.add(instanceRow(0), lua.LString(c.field))
			written = append(written, name)
		}
		written = append(written, c.after.without(c.before))
	}
	columns := slices.DeleteFunc(slices.Clone(s.columns), func(c *column) bool { return c.isList })
	for _, c := range columns {
		removed = append(removed, c.before.without(c.after))
	}
	values := map[*column]map[string]int{}
	for i, lost := range withoutValues(removed, written, rememberedValues()) {
		values[columns[i]] = s.countByObject(columns[i], lost)
	}
	gone := maps.Clone(values)
	for _, c := range s.columns {
		if !c.isKeys {
			continue
		}
		gone[c] = map[string]int{}
		if c.after.len() >= c.before.len() || s.rowsMoved(c) {
			continue
		}
		left := s.countByObject(c, c.after)
		for name, had := range s.countByObject(c, c.before) {
			if n := min(had-left[name], mostBelow(c.parent, name, values)); n > 0 {
				gone[c][name] = n
			}
		}
	}
	return gone
}

// rowsMoved reports whether the rows that a table loses turn up elsewhere: other tables grow by as many,
// or each gets a new field under the same key.
func (s *sheet) rowsMoved(keys *column) bool {
	removed := keys.before.without(keys.after)
	exists := func(_, _ lua.LValue) bool { return true }
	balance := 0
	for _, c := range s.columns {
		growth := c.after.len() - c.before.len()
		if c.isKeys {
			balance += growth
		}
		if c.isKeys && growth == keys.before.len()-keys.after.len() {
			return true
		}
		if c.before.len() == 0 && (!keys.isList || c.after.varies()) && everyRow(removed, c.after, exists) {
			return true
		}
	}
	return balance == 0
}

// mostBelow returns an object's highest count among the columns below c.
func mostBelow(c *column, object string, counts map[*column]map[string]int) (most int) {
	for _, child := range c.children {
		most = max(most, counts[child][object], mostBelow(child, object, counts))
	}
	return most
}
