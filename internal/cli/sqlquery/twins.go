package sqlquery

// This file finds the comparisons that a query makes with both types, as in id = 7 or id = '7'. The sound one excuses
// its twin, unless the user may have corrected one and overlooked the other.

import (
	"fmt"
	"slices"
	"strings"
)

// connectors join the SELECTs in which a query may try each type.
var connectors = []string{"union", "except", "or", "and", "+", ","}

// essence is equal for conditions that differ only in the order of their sides, or by conversions.
func (d *database) essence(c condition) [3]string {
	a := d.subject(c.a)
	b := d.subject(c.b)
	switch {
	case !c.isOrdered():
		return [3]string{min(a, b), c.operator, max(a, b)}
	case strings.HasPrefix(c.operator, ">"):
		return [3]string{b, "<", a}
	}
	return [3]string{a, "<", b}
}

// subject returns the number that a constant stands for, or else the table and the fields that a side reads.
func (d *database) subject(s *side) string {
	if s.constant {
		for row := range d.valuesOf(&side{values: "select " + d.textOf(s.text)}) {
			if row != nil && kindOf(row).some(numbers|numerals) {
				return fmt.Sprint(row.ColumnFloat(0))
			}
		}
		return d.textOf(s.text)
	}
	parts := []string{d.textOf(s.item.text)}
	for i, t := range s.text {
		before := s.text.at(i - 1)
		isType := t.is("as") || before.is("as")
		isColumn := t.isName() && !isType && !s.text.at(i+1).is(".", "(")
		isPath := before.is("->", "->>") || strings.HasPrefix(t.text, "$")
		if isColumn || isPath {
			parts = append(parts, folded(t.text))
		}
	}
	return fmt.Sprintf("%q", parts)
}

// areTwins reports whether two conditions of the same essence are in one SELECT, or in two alternatives that differ
// in nothing else. Nobody would write the second alternative, except to try the other type.
func (d *database) areTwins(a, b condition) bool {
	switch {
	case a.left.scope == b.left.scope:
		return true
	case a.using || b.using || !a.surroundings().resemble(b.surroundings()):
		return false
	case a.left.text[0].start < b.left.text[0].start:
		return d.tokens.hasAlternatives(a.left.scope.text, b.left.scope.text)
	}
	return d.tokens.hasAlternatives(b.left.scope.text, a.left.scope.text)
}

// surroundings returns the tokens of a comparison's SELECT, without the comparison.
func (c comparison) surroundings() tokens {
	start := c.left.text[0].start
	end := c.right.text[len(c.right.text)-1].end
	return slices.DeleteFunc(slices.Clone(c.left.scope.text), func(t token) bool { return start <= t.start && t.end <= end })
}

// hasAlternatives reports whether two SELECTs of a query are used in the same way on both sides of a connector, as in
// "x in (FIRST) or x in (SECOND)". In "x in (FIRST) or y in (SECOND)", the query merely repeats a subquery.
func (ts tokens) hasAlternatives(first, second tokens) bool {
	if len(first) == 0 || len(second) == 0 || first[len(first)-1].end > second[0].start {
		return false
	}
	before := ts[:ts.indexOf(first[0])]
	between := ts[len(before)+len(first) : ts.indexOf(second[0])]
	after := ts[ts.indexOf(second[0])+len(second):]
	for i, t := range between {
		if !t.is(connectors...) {
			continue
		}
		closing := between[:i]
		opening := between[i+1:]
		if opening.at(0).is("all") {
			opening = opening.skip(1)
		}
		if after.beginLike(closing) && before.endLike(opening) {
			return true
		}
	}
	return false
}

// indexOf returns the position of one of the tokens.
func (ts tokens) indexOf(t token) int {
	i, _ := slices.BinarySearchFunc(ts, t.start, func(other token, start int) int { return other.start - start })
	return i
}

func (ts tokens) beginLike(prefix tokens) bool {
	return len(ts) >= len(prefix) && ts[:len(prefix)].resemble(prefix)
}

func (ts tokens) endLike(suffix tokens) bool {
	return len(ts) >= len(suffix) && ts[len(ts)-len(suffix):].resemble(suffix)
}

// resemble reports whether two texts differ only in quotes, and in the case of names.
func (ts tokens) resemble(others tokens) bool {
	return slices.EqualFunc(ts, others, func(a, b token) bool {
		return a.text == b.text || (a.isName() && folded(a.text) == folded(b.text))
	})
}
