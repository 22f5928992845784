package rehearsal

import (
	"slices"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// A witness finds where a migration has removed data that the replay keeps.
//
// Correct migrations differ from the replay too: they can't know the timestamps, callers or counts
// that only the new code records. So a difference is a contradiction only if the replay's values
// evidently come from what the migration removed. In doubt it is none.
type witness struct {
	*sheet
	removed   []*column            // their values were removed or overwritten, and not just moved
	byContent map[uint64]*column   // the same, except for positions in lists
	flags     []*column            // those of them that hold flags or states, and that no new column encodes
	written   map[uint64][]*column // the columns that the migration writes, by content
	rowKeys   map[uint64]bool      // the content of all tables' keys after the migration
}

func newWitness(s *sheet) *witness {
	w := &witness{sheet: s, byContent: map[uint64]*column{}, written: map[uint64][]*column{}, rowKeys: map[uint64]bool{}}
	var confirmed []*cells // the new flags on which the replay agrees
	for _, c := range s.columns {
		if c.isKeys {
			w.rowKeys[c.after.content()] = true
		}
		if c.after.within(c.before) {
			continue
		}
		content := c.after.content()
		w.written[content] = append(w.written[content], c)
		if !c.isKeys && w.areFlags(c.after) && c.replayed.within(c.after) {
			confirmed = append(confirmed, c.after)
		}
	}
	for _, c := range s.columns {
		if c.before.within(c.after) {
			continue
		}
		content := c.before.content()
		if w.written[content] != nil {
			continue
		}
		w.removed = append(w.removed, c)
		if !c.isList {
			w.byContent[content] = c
		}
		encodes := func(now *cells) bool { return determines([]*cells{now}, c.before, now) }
		if !c.isKeys && w.areFlags(c.before) && !slices.ContainsFunc(confirmed, encodes) {
			w.flags = append(w.flags, c)
		}
	}
	return w
}

// contradiction returns the cells of c that the migration has lost, and the column that had their data.
func (w *witness) contradiction(c *column) (lost *cells, source *column) {
	lost = c.replayed.without(c.after)
	if lost.len() == 0 || w.keptElsewhere(c) {
		return nil, nil
	}
	dropped := !c.isKeys && c.before.len() > 0 && c.after.len() == 0
	if dropped && replacedInMigration(c) {
		return nil, nil
	}

	// The replay has the old values: all of a column, or some where they were.
	if source = w.byContent[c.replayed.content()]; source != nil && !c.isList {
		return erased(c, lost), source
	}
	if dropped { // an old repair may have written the field in the replay too
		return nil, nil
	}
	if inPlace := lost.without(lost.without(c.before)); inPlace.len() > 0 && slices.Contains(w.removed, c) {
		return erased(c, inPlace), c
	}
	if c.isKeys || !c.replayed.varies() {
		return nil, nil
	}

	// The replay has them in another form.
	for _, source := range w.removed {
		switch {
		case source.isKeys:
		case everyRow(c.replayed, source.before, sameValue):
			return erased(c, lost), source
		case everyRow(c.replayed, source.before, resembles):
			return lost, source
		}
	}
	var flags []*cells
	for _, flag := range w.flags {
		if flag.object == c.object && flag.before.len() <= max(c.after.len(), c.replayed.len()) {
			flags = append(flags, flag.before)
		}
	}
	if w.areFlags(c.replayed) && determines(flags, c.replayed, c.replayed) {
		return lost, c
	}
	return nil, nil
}

// keptElsewhere reports whether another column of the migrated state has what the replay has in c.
func (w *witness) keptElsewhere(c *column) bool {
	content := c.replayed.content()
	if c.isKeys {
		return c.before.len()+c.after.len() == 0 && w.rowKeys[content]
	}
	return slices.ContainsFunc(w.written[content], func(other *column) bool { return other != c })
}

// replacedInMigration reports whether c has a sibling that only the migration writes. The replay's
// rows then have the old form, as when a method stores the records that old clients sent.
func replacedInMigration(c *column) bool {
	return slices.ContainsFunc(c.parent.children, func(sibling *column) bool {
		return sibling.before.len()+sibling.replayed.len() == 0 && sibling.after.varies()
	})
}

// erased returns those of the cells that the migration left nil, or gave a default. It may convert
// them, although the replay does not: the logged calls pass their arguments in the old unit.
func erased(c *column, old *cells) *cells {
	uniform := !c.after.varies()
	flattened := uniform && c.replayed.varies() && !c.isKeys
	return old.filter(func(r row, _ lua.LValue) bool {
		now := c.after.get(r)
		blanked := uniform && (now == lua.LNumber(0) || now == lua.LString(""))
		return now == nil || flattened || blanked
	})
}

// everyRow reports whether each of the cells is related to the old one of its row.
func everyRow(now, old *cells, related func(a, b lua.LValue) bool) bool {
	for r, v := range now.all() {
		if was := old.get(r); was == nil || !related(v, was) {
			return false
		}
	}
	return true
}

// resembles reports whether two numbers have the same digits, as after a change of unit, or whether one
// string contains the other, as after a split or a join.
func resembles(a, b lua.LValue) bool {
	switch {
	case a.Type() != b.Type():
		return a.String() == b.String()
	case a.Type() == lua.LTNumber:
		return digits(a.(lua.LNumber)) == digits(b.(lua.LNumber))
	case a == lua.LString("") || b == lua.LString(""):
		return a == b
	}
	x, y := strings.ToLower(a.String()), strings.ToLower(b.String())
	return strings.Contains(x, y) || strings.Contains(y, x)
}

func digits(n lua.LNumber) string {
	mantissa, _, _ := strings.Cut(strconv.FormatFloat(float64(n), 'e', 12, 64), "e")
	return mantissa
}

// areFlags reports whether the values are booleans, constants of the scripts or one-digit codes. A few
// digits could be counts that match another column by chance.
func (s *sheet) areFlags(c *cells) bool {
	const codedRowsMin = 20
	for _, v := range c.all() {
		isCode := v.Type() == lua.LTNumber && c.len() >= codedRowsMin && len(v.String()) == 1
		if v.Type() != lua.LTBool && !s.words[v] && !isCode {
			return false
		}
	}
	return true
}

// determines reports whether the output varies among some rows, but never between two with the same inputs.
func determines(inputs []*cells, output, rows *cells) bool {
	outputs := map[uint64]lua.LValue{} // by the hash of the inputs
	varies := false
	var previous lua.LValue
	for r := range rows.all() {
		var hash uint64
		for _, input := range inputs {
			hash = chain(hash, input.get(r))
		}
		out := output.get(r)
		if earlier, seen := outputs[hash]; seen && earlier != out {
			return false
		}
		varies = varies || (len(outputs) > 0 && out != previous)
		outputs[hash] = out
		previous = out
	}
	return varies
}
