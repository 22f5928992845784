package sqlquery

// This file lets the node pass over the rows that a query on one table rules out by their numbers, as in
// "where at between $from and $to". The node looks at every row, so the rows may be in any order. SQLite still
// evaluates the whole condition on those that arrive.
//
// The node sends each row that has a new field, so the table gets the same columns as from a full copy. It also sends
// each row in which a compared field is no number, so a comparison with text is still refused.

import (
	"errors"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/syncsh/syncsh/internal/cli/sqlschema"
	"github.com/syncsh/syncsh/internal/command"
)

// errNeedsAllRows starts the copying over without ranges.
var errNeedsAllRows = errors.New("the rows outside the query's ranges affect its meaning")

// A bound is a constant that a field may not be below, or not be above, or neither.
type bound struct {
	field            string
	value            tokens
	isLower, isUpper bool
}

// bounds returns those that the rows of a query's only table must keep to, or nil if it may read another table.
func (ts tokens) bounds() []bound {
	selects, froms := 0, 0
	for i, t := range ts {
		switch {
		case t.is("select", "with", "values"):
			selects++
		case t.is("from"):
			froms++
		case t.is("in") && !ts.at(i+1).is("("):
			return nil
		}
	}
	if selects != 1 || froms != 1 {
		return nil
	}
	rest := ts.skip(ts.find("from") + 1)
	_, isTable := rest.pairAt(0)
	where := rest.find("where")
	alias := rest[:where].skip(3) // after OBJECT.TABLE
	if alias.at(0).is("as") {
		alias = alias.skip(1)
	}
	if !isTable || len(alias) > 1 {
		return nil
	}
	rest = rest.skip(where + 1)
	return rest[:rest.find("group", "having", "order", "limit", ";")].boundsOfCondition()
}

// boundsOfCondition returns the bounds that hold wherever a condition is true.
func (ts tokens) boundsOfCondition() (found []bound) {
	if ts.find("or", "case") < len(ts) { // a CASE may have an AND of its own
		return nil
	}
	start, openBetweens := 0, 0
	for i, t := range ts.outermost() {
		switch {
		case t.is("between"):
			openBetweens++
		case t.is("and") && openBetweens > 0:
			openBetweens--
		case t.is("and"):
			found = append(found, ts[start:i].boundsOfComparison()...)
			start = i + 1
		}
	}
	return append(found, ts[start:].boundsOfComparison()...)
}

// boundsOfComparison is like boundsOfCondition, for an operand of AND.
func (ts tokens) boundsOfComparison() []bound {
	if ts.isEnclosed() {
		return ts.inside(0).boundsOfCondition()
	}
	at := ts.find("between", "<", "<=", "=", "==", ">=", ">")
	left, operator, right := ts[:at], ts.at(at), ts.skip(at+1)
	isLower, isUpper := !operator.is("<", "<="), !operator.is(">", ">=")
	switch {
	case operator.is("between"):
		and := right.find("and")
		least, most := right[:and], right.skip(and+1)
		if left.field() != "" && least.isPlainConstant() && most.isPlainConstant() {
			return []bound{{field: left.field(), value: least, isLower: true}, {field: left.field(), value: most, isUpper: true}}
		}
	case left.field() != "" && right.isPlainConstant():
		return []bound{{left.field(), right, isLower, isUpper}}
	case right.field() != "" && left.isPlainConstant():
		return []bound{{right.field(), left, isUpper, isLower}}
	}
	return nil
}

// field returns the name of a column without its table, or "" if the tokens are anything else.
func (ts tokens) field() string {
	names := ts.dottedNames(0)
	if len(ts) != 2*len(names)-1 || ts[len(ts)-1].is(keywords...) {
		return ""
	}
	return names[len(names)-1]
}

// isPlainConstant reports whether an expression has only literals, parameters, arithmetic and functions of time.
// Such an expression converts no value that it is compared with.
func (ts tokens) isPlainConstant() bool {
	for i, t := range ts {
		isValue := t.kind == stringToken || (t.kind == otherToken && (beginsNumber(t.text) || strings.HasPrefix(t.text, "$")))
		isCall := t.is("unixepoch", "strftime") && ts.at(i+1).is("(")
		if !isValue && !isCall && !t.is("+", "-", "*", "/", "%", "(", ")", ",") {
			return false
		}
	}
	return len(ts) > 0
}

// findRanges sets d.ranges to the bounds that are numbers. It also writes those numbers into the query in place of
// functions of time, since 'now' moves on during the copy.
func (d *database) findRanges() {
	if d.allRows || d.soughtRanges {
		return
	}
	d.soughtRanges = true
	bounds := slices.DeleteFunc(d.tokens.bounds(), func(b bound) bool { return len(b.field) > command.OmitBytesMax })
	if len(bounds) == 0 {
		return
	}
	bounds = bounds[:min(len(bounds), command.RangesMax)]
	var list []string
	for _, b := range bounds {
		text := d.Text[b.value[0].start:b.value[len(b.value)-1].end]
		list = append(list, text, "quote("+text+")")
	}
	stmt, err := d.prepare("select " + strings.Join(list, ", "))
	if err != nil { // the query reports it
		return
	}
	defer stmt.Close()
	if !stmt.Step() {
		return
	}
	for i, b := range slices.Backward(bounds) { // a change of the text moves what follows
		if kind := stmt.ColumnType(2 * i); kind != sqlite3.INTEGER && kind != sqlite3.FLOAT {
			continue
		}
		d.ranges = append(d.ranges, b.rangeAt(stmt.ColumnFloat(2*i))) // no stored number lies between an integer and its rounded value
		if b.value.has("unixepoch", "strftime") {
			d.Text = d.Text[:b.value[0].start] + "(" + stmt.ColumnText(2*i+1) + ")" + d.Text[b.value[len(b.value)-1].end:]
		}
	}
	d.tokens = tokenize(d.Text)
}

func (b bound) rangeAt(value float64) command.FieldRange {
	r := command.FieldRange{Field: b.field, Least: math.Inf(-1), Most: math.Inf(1)}
	if b.isLower {
		r.Least = value
	}
	if b.isUpper {
		r.Most = value
	}
	return r
}

// filter describes the rows that the query rules out. Until a row has a field, its name may mean something else.
func (c *copier) filter() (f command.PageFilter) {
	for _, r := range c.ranges {
		if _, isField := c.table.fields[r.Field]; isField {
			f.Ranges = append(f.Ranges, r)
		}
	}
	if f.Ranges != nil {
		f.Known = slices.Concat(slices.Sorted(maps.Keys(c.table.fields)), slices.Sorted(maps.Keys(c.table.skipped)))
	}
	return f
}

// filtersByHiddenField reports whether the filter has a field that has turned out to get no column.
func (c *copier) filtersByHiddenField() bool {
	named := sqlschema.FieldColumns(slices.Collect(maps.Keys(c.table.fields)))
	return slices.ContainsFunc(c.filter().Ranges, func(r command.FieldRange) bool { return !slices.Contains(named, r.Field) })
}
