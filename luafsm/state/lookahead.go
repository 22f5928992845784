package state

import (
	"math"

	lua "github.com/yuin/gopher-lua"
)

const (
	// lookaheadMin is the number of entries at or above which a pass over a table's values uses a lookahead.
	lookaheadMin = 1 << 10
	// lookaheadDepth is the number of levels that a lookahead loads: a record, and the tables in its fields.
	lookaheadDepth = 2
)

// A lookahead loads the next rows of a pass over a large table into the CPU cache.
//
// Rows lie in memory in the order of their creation, not of their keys. So reading a whole row is a chain of
// cache misses: the table, its content, and each string's header and bytes. A lookahead follows one
// pointer of many rows at a time, so that their misses overlap.
type lookahead struct {
	rows     *RowEncoder // if not nil, the fields that this encoder omits are not loaded
	tables   []*Table
	contents []*content
	words    []word
	texts    []string
	sum      uint64 // keeps the loads from being optimized away
}

// add notes a value for the next load.
func (a *lookahead) add(value lua.LValue) {
	switch v := value.(type) {
	case *Table:
		a.tables = append(a.tables, v)
	case lua.LString:
		a.texts = append(a.texts, string(v))
	case lua.LNumber:
		a.sum += math.Float64bits(float64(v))
	}
}

// load loads the noted values as v sees them, and forgets them.
func (a *lookahead) load(v *Version) {
	for depth := range lookaheadDepth {
		a.contents = a.contents[:0]
		a.words = a.words[:0]
		for _, t := range a.tables {
			a.sum += uint64(t.traits)
		}
		for _, t := range a.tables {
			a.contents = append(a.contents, t.at(v))
		}
		for _, c := range a.contents {
			a.addWords(c, depth == 0 && a.rows != nil)
		}
		a.tables = a.tables[:0]
		for _, w := range a.words {
			a.add(w.value())
		}
	}
	for _, text := range a.texts {
		if text != "" {
			a.sum += uint64(text[0])
		}
	}
	a.tables = a.tables[:0]
	a.texts = a.texts[:0]
}

func (a *lookahead) addWords(c *content, isRow bool) {
	switch {
	case c.wide, c.packed:
	case isRow && a.rows.mayOmit(c):
		for _, j := range a.rows.keptPositions(c.layout) {
			a.words = append(a.words, c.vals()[j])
		}
	default:
		a.words = append(a.words, c.vals()...)
	}
}

// mapEachAhead is like mapEach, for a caller that reads all of each value and changes nothing.
func (c *content) mapEachAhead(v *Version, yield func(key, lua.LValue) bool) {
	var a lookahead
	group := make([]item, 0, PrefetchMax)
	flush := func() bool {
		a.load(v)
		items := group
		group = group[:0]
		for _, it := range items {
			if !yield(it.key, it.val) {
				return false
			}
		}
		return true
	}
	c.mapEach(func(k key, value lua.LValue) bool {
		group = append(group, item{k, value})
		a.add(value)
		return len(group) < PrefetchMax || flush()
	})
	flush()
}
