package sqlquery

// This file finds the placeholders for which a query provides, such as 'all' in "$min = 'all' or cents >= $min".
// A side that holds nothing else may be compared with the other type.

import (
	"fmt"
	"slices"
	"strings"
)

// isGuarded reports whether each value of a side is a placeholder for which one of the conditions tests it.
func (check typeCheck) isGuarded(s *side, conditions []condition) bool {
	if s.literal != 0 || s.values == anyNumber {
		return false
	}
	var placeholders []string
	add := func(operator string, tested, value *side) {
		if !value.constant || !s.sharesSource(tested) {
			return
		}
		// A column's id = 7 looks a row up, and must not excuse a join on that id if the table has no other row.
		isLookup := operator == "=" && !s.constant && !check.firstKind(value).only(emptyKind|wordKind)
		if !isLookup {
			placeholders = append(placeholders, check.textOf(value.text))
		}
	}
	for _, c := range conditions {
		if !c.isOrdered() {
			add(c.operator, c.a, c.b)
			add(c.operator, c.b, c.a)
		}
	}
	if placeholders == nil {
		return false
	}
	const noOthers = "with side(v) as (%s) select 1 where not exists (select 1 from side where (v in (%s)) is not true)"
	query := fmt.Sprintf(noOthers, s.values, strings.Join(placeholders, ", "))
	return check.firstKind(&side{values: query}) != 0
}

// sharesSource reports whether two sides are the same column or expression, or constants with a parameter in common.
func (s *side) sharesSource(other *side) bool {
	switch {
	case s.constant:
		return other.constant && slices.ContainsFunc(s.text, other.text.hasParameter)
	case s.origin.table != nil:
		return s.origin == other.origin
	}
	return s.values == other.values
}

// hasParameter reports whether p is a parameter, and among the tokens.
func (ts tokens) hasParameter(p token) bool {
	isParameter := p.kind == otherToken && strings.HasPrefix(p.text, "$")
	return isParameter && slices.ContainsFunc(ts, func(t token) bool { return t.kind == p.kind && t.text == p.text })
}
