package history

import (
	"cmp"
	"math"
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// A migration may drop a field that only summed up others, such as the length of a list, while the new
// code begins to record a detail, such as a time. Both are then set in the same rows, and the detail looks
// like the field's new form. This file finds the remaining data that still tells those rows apart.

// A measure has a number for some rows. It is 0 for the others.
type measure map[row]float64

// stillEvident reports whether the migrated state shows which rows are expected to have a value in c: by
// a state, by a measure that passes a threshold, or by which of two measures is greater.
func (w *witness) stillEvident(c *column, expected expectation) bool {
	var measures []measure
	for _, kept := range w.columns {
		if kept.isKeys || kept.object != c.object {
			continue
		}
		if w.areFlags(kept.after) && expected.isFunctionOf([]reading{{kept, true}}, atAfter) {
			return true
		}
		for _, m := range []measure{kept.sizes, amounts(kept.after), references(kept.after)} {
			if expected.variesIn(m) {
				measures = append(measures, m)
			}
		}
	}
	for i, m := range measures {
		decides := func(other measure) bool { return expected.followsComparison(m, other) }
		if expected.followsThreshold(m) || slices.ContainsFunc(measures[:i], decides) {
			return true
		}
	}
	return false
}

// amounts measures numbers by their values, and strings by whether they are empty.
func amounts(c cells) measure {
	m := measure{}
	for r, v := range c {
		switch v := v.(type) {
		case lua.LNumber:
			m[r] = float64(v)
		case lua.LString:
			m[r] = float64(min(len(v), 1))
		}
	}
	return m
}

// references measures the rows of other tables by how many of the cells hold their keys. Numbers are
// left out, because an amount can equal a key by chance.
func references(c cells) measure {
	m := measure{}
	for r, v := range c {
		if v.Type() == lua.LTString {
			m[row{r.instance, chain(0, v)}]++
		}
	}
	return m
}

// variesIn reports whether two of the rows differ in a measure.
func (e expectation) variesIn(m measure) bool {
	seen := map[float64]bool{}
	for r := range e {
		seen[m[r]] = true
		if len(seen) > 1 {
			return true
		}
	}
	return false
}

// followsThreshold reports whether the rows with a value are all above those without, or all below.
//
// Ids and times would do that whenever only the oldest rows have a value. So the measure must be the
// same on one side, or repeat itself.
func (e expectation) followsThreshold(m measure) bool {
	with, without := newSpread(), newSpread()
	distinct := map[float64]bool{}
	for r, symbol := range e {
		distinct[m[r]] = true
		if symbol != nil {
			with.add(m[r])
		} else {
			without.add(m[r])
		}
	}
	apart := with.high < without.low || without.high < with.low
	return apart && (with.isConstant() || without.isConstant() || len(distinct)*comparedRowsMin <= len(e))
}

// followsComparison reports whether the order of two measures determines a row's symbol.
func (e expectation) followsComparison(a, b measure) bool {
	function := map[int]lua.LValue{}
	for r, symbol := range e {
		order := cmp.Compare(a[r], b[r])
		if earlier, seen := function[order]; seen && earlier != symbol {
			return false
		}
		function[order] = symbol
	}
	return true
}

// A spread is the range of some numbers.
type spread struct {
	low, high float64
	count     int
}

func newSpread() *spread { return &spread{low: math.Inf(1), high: math.Inf(-1)} }

func (s *spread) add(n float64) {
	s.low = min(s.low, n)
	s.high = max(s.high, n)
	s.count++
}

func (s *spread) isConstant() bool { return s.count >= changedRowsMin && s.low == s.high }
