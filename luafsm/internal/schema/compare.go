package schema

import "cmp"

// Covers reports whether now is known to allow everything that was does, and the steps that it took to find out.
func Covers(now, was *Type) (covers bool, steps int) {
	if now == was {
		return true, 0
	}
	var c comparison
	covers = c.values(now, was) && c.run()
	return covers, c.steps
}

// A comparison finds out whether a new type allows everything that an old one did. It may answer no where the
// truth is yes, which only costs a scan.
type comparison struct {
	assumed map[tablePair]bool // types may be recursive
	todo    []tablePair
	steps   int
}

type tablePair struct{ now, was *table }

// comparisonStepsMax ends a comparison. The pairs of two scripts' tables could otherwise take quadratic time and memory.
const comparisonStepsMax = 1 << 18

// assume takes for granted that a pair holds, until run has checked it.
func (c *comparison) assume(pair tablePair) {
	if c.assumed == nil {
		c.assumed = map[tablePair]bool{}
	}
	if !c.assumed[pair] {
		c.assumed[pair] = true
		c.todo = append(c.todo, pair)
	}
}

// run checks the assumptions. Every one must hold, so it never has to go back.
func (c *comparison) run() bool {
	for ; len(c.todo) > 0; c.todo = c.todo[1:] {
		if c.steps > comparisonStepsMax || !c.tables(c.todo[0].now, c.todo[0].was) {
			return false
		}
	}
	return true
}

func (c *comparison) tables(now, was *table) bool {
	if now.open || (now.pooled() && now.id == was.id) {
		return true
	}
	if (now.list && !was.list) || len(now.others) < len(was.others) {
		return false
	}
	for _, f := range was.fields {
		if !c.values(cmp.Or(now.slot(f.key), nilType), f.Type) {
			return false
		}
	}
	for _, f := range now.fields {
		if was.field(f.key) == nil && !c.values(f.Type, cmp.Or(was.slot(f.key), nilType)) {
			return false
		}
	}
	for i, old := range was.others {
		next := now.others[i]
		takesLaterKeys := i+1 < len(was.others) && !c.values(old.key, next.key)
		if takesLaterKeys || !c.values(next.key, old.key) || !c.values(next.value, old.value) {
			return false
		}
	}
	return true
}

func (c *comparison) values(now, was *Type) bool {
	c.steps += 1 + len(was.literals) + len(was.tables)
	if now.any || was.any {
		return now.any
	}
	if was.scalars&^now.scalars != 0 {
		return false
	}
	for _, literal := range was.literals {
		if !now.accepts(literal.AsValue()) {
			return false
		}
	}
	for _, old := range was.tables {
		next := now.successor(old)
		if next == nil {
			return false
		}
		c.assume(tablePair{next, old})
	}
	return true
}

// successor returns the only table type in t that may cover an old one, or nil.
func (t *Type) successor(old *table) *table {
	if len(t.tables) == 1 {
		return t.tables[0]
	}
	if t.tags == nil {
		return nil
	}
	oldTags := old.field(t.tag)
	if oldTags == nil || len(oldTags.literals) == 0 {
		return nil
	}
	return t.tagged(oldTags.literals[0].AsValue())
}
