package sqlquery

// This file finds where the values of an operand come from, by selecting it from each item of its FROM in turn.

import (
	"fmt"
	"slices"
	"strings"
)

// A side is an operand of a comparison, and what is known of its values.
type side struct {
	operand
	// values is a query for those that are not NULL, which scans at most one table. It is empty if there is none.
	values   string
	constant bool
	literal  kinds    // its kind, if the text alone tells it, which spares a long list a statement for each item
	item     fromItem // the one that it reads, if any
	origin   origin   // zero unless it is just a column
}

// anyNumber stands for the values of a side that is known only to be numeric.
const anyNumber = "select 0.0 as any_number"

// An origin is a stored column.
type origin struct {
	table  *table
	column string
}

// A condition is a comparison whose sides have been looked up.
type condition struct {
	comparison
	a, b *side
}

// conditions returns the comparisons of a valid query.
func (d *database) conditions() []condition {
	type key struct {
		text  string
		scope *scope
	}
	comparisons := comparisonsOf(d.tokens, nil)
	known := make(map[key]*side, len(comparisons))
	sideOf := func(o operand) *side {
		k := key{d.textOf(o.text), o.scope}
		if known[k] == nil {
			known[k] = d.sideOf(o)
		}
		return known[k]
	}
	list := make([]condition, 0, len(comparisons))
	for _, c := range comparisons {
		list = append(list, condition{c, sideOf(c.left), sideOf(c.right)})
	}
	return list
}

func (d *database) textOf(ts tokens) string {
	if len(ts) == 0 {
		return ""
	}
	return d.Text[ts[0].start:ts[len(ts)-1].end]
}

func (d *database) sideOf(o operand) *side {
	s := &side{operand: o.unwrapped()}
	found := d.findSource(s)
	if !found && len(s.text) == 1 && !slices.ContainsFunc(s.scope.from, mayHideColumns) {
		if expression := s.scope.aliased(s.text[0]); expression != nil {
			s.operand = operand{expression, s.scope}.unwrapped()
			d.findSource(s)
		}
	}
	switch {
	case s.constant && !s.text.has("cast"):
	case s.text.isNumeric(), s.values == "" && s.text.computesNumber():
		s.values = anyNumber
	case s.text.has("cast"): // it may convert the other side too
		s.values = ""
	case s.text.has("case", "coalesce", "ifnull", "iif", "if"): // an outer join may bring out another type
		s.values = ""
	}
	return s
}

// mayHideColumns reports whether an item may depend on others, so that findSource can't select from it.
func mayHideColumns(item fromItem) bool { return item.text.has("(") }

// findSource completes a side, and reports whether it is a constant or reads one item of FROM.
func (d *database) findSource(s *side) bool {
	if s.text.has("select", "values", "in") { // a subquery could take any time
		return false
	}
	expression := d.textOf(s.text)
	s.literal = d.kindOfLiteral(s.text)
	if s.literal != 0 {
		s.values = "select " + expression
		s.constant = true
		return true
	}
	// An aggregate is invalid in WHERE, so none runs.
	const selection = "select %s %s where (%[1]s) is not null"
	alone := fmt.Sprintf(selection, expression, "")
	if _, valid := d.originOf(alone); valid {
		s.values = alone
		s.constant = true
		return true
	}
	owner := s.scope.owner(s.text)
	for _, item := range owner.from {
		query := fmt.Sprintf(selection, expression, "from "+d.textOf(item.text))
		isCompound := item.text.has(compounds...)
		for at := owner; at != nil && !item.isStored(); at = at.outer {
			query = fmt.Sprintf("%s select * from (%s)", d.textOf(at.with), query)
			isCompound = isCompound || at.with.has(compounds...)
		}
		from, valid := d.originOf(query)
		if !valid {
			continue
		}
		s.item = item
		s.origin = from
		if item.isStored() {
			s.values = query
		} else if from.table != nil && !isCompound { // SQLite reports the origin in only one arm of a compound
			s.values = fmt.Sprintf(selection, from.column, "from "+from.table.stored().String())
		}
		return true
	}
	return false
}

// isLiteral reports whether the tokens are a string, or a number without a sign or a point.
func (ts tokens) isLiteral() bool {
	return len(ts) == 1 && (ts[0].kind == stringToken || (ts[0].kind == otherToken && !strings.HasPrefix(ts[0].text, "$")))
}

// originOf returns the stored column that a query selects, if it does, without running it.
func (d *database) originOf(query string) (_ origin, valid bool) {
	stmt, _, err := d.conn.Prepare(query)
	if err != nil {
		return origin{}, false
	}
	defer stmt.Close()
	name := tableName{stmt.ColumnDatabaseName(0), stmt.ColumnTableName(0)}
	for _, t := range d.tables {
		if t.stored().folded() == name.folded() {
			return origin{t, stmt.ColumnOriginName(0)}, true
		}
	}
	return origin{}, true
}

// precedes reports whether SQLite can compute s before it looks for the other side's rows, even in a left join.
func (s *side) precedes(other *side) bool {
	if s.item.text == nil || other.item.text == nil {
		return s.item.text == nil
	}
	owner := s.scope.owner(s.text)
	if otherOwner := other.scope.owner(other.text); owner.depth() != otherOwner.depth() {
		return owner.depth() < otherOwner.depth()
	}
	return s.item.text[0].start < other.item.text[0].start
}

func (s *scope) depth() int {
	if s.outer == nil {
		return 0
	}
	return s.outer.depth() + 1
}
