package sqlquery

// In SQLite no number equals any text, and every number is less, unless a column's declared type converts one of
// them. Our columns have no types, so "at > strftime('%s', 'now')" would hold for no row, and a join of 17 with '17'
// would be empty. Declaring types instead would make the keys 1 and '1' equal, and would still compare a time with a
// date wrongly.
//
// This file makes such a comparison fail when SQLite evaluates it. So no answer depends on one, and a query that
// avoids it, as "$min = 'all' or cents >= $min" does, needs no rule of its own.

import (
	"fmt"
	"slices"

	"github.com/ncruces/go-sqlite3"
)

// guardName is the name in SQL of the function that checks an operand. It takes the position of a guard, a sample
// of the other side, and the operand, which it returns.
const guardName = "syncsh_compared"

// A guard checks each value of one side of a condition.
type guard struct {
	condition
	checked *side
	operand tokens // the checked side, as the query writes it
	sample  string // an expression that has the type of the other side
	// lenient lets text pass unless it spells a number, since no conversion would make it equal to one.
	lenient bool
	// mixed is set if one side has only numbers, and the other only text.
	mixed bool
}

// A mismatch is a number and a text that have reached a comparison.
type mismatch struct {
	condition
	number, text *side
	found        kinds // the kind of the text
}

// answerUnlessMixed is like answerWithIndexes, but fails if SQLite compares a number with text.
func (d *database) answerUnlessMixed(conditions []condition, columns []string, out Output) error {
	check := newTypeCheck(d)
	guards, err := check.guardsFor(conditions)
	if err != nil {
		return err
	}
	if len(guards) == 0 {
		return d.answerWithIndexes(conditions, columns, out)
	}
	if d.ranges != nil && slices.ContainsFunc(guards, func(g guard) bool { return g.mixed }) { // any row may reach the comparison
		return errNeedsAllRows
	}
	failed, err := registerGuards(d.conn, guards)
	if err != nil {
		return err
	}
	original := d.Text
	d.Text = withGuards(original, d.tokens, guards)
	held := &heldOutput{out: out} // so that a refusal leaves no rows behind
	err = d.answerWithIndexes(conditions, columns, held)
	d.Text = original
	switch {
	case failed.found != 0 && d.ranges != nil && !held.released: // the other rows may show that a column has both types
		return errNeedsAllRows
	case failed.found != 0:
		return check.refusal(*failed)
	case err != nil:
		return err
	}
	return held.release()
}

// guardsFor returns the guards that the conditions need. USING has no operand to guard, so it fails at once.
func (check typeCheck) guardsFor(conditions []condition) (guards []guard, err error) {
	type key struct {
		at      int
		sample  string
		lenient bool
	}
	seen := map[key]bool{} // the items of a list share their left operand
	for _, c := range conditions {
		if c.using {
			if check.isMixed(c) {
				number, text := check.sides(c)
				return nil, check.refusal(mismatch{c, number, text, check.allKinds(text)})
			}
			continue
		}
		g := check.guardFor(c)
		if g.checked == nil {
			continue
		}
		g = check.keepingCollation(g)
		if k := (key{g.operand[0].start, g.sample, g.lenient}); !seen[k] {
			seen[k] = true
			guards = append(guards, g)
		}
	}
	return guards, nil
}

// guardFor returns the zero guard if a condition needs none.
func (check typeCheck) guardFor(c condition) guard {
	switch {
	case c.left.text.isCast(), c.right.text.isCast(): // SQLite converts the other side too
		return guard{}
	case c.isOrdered():
		return check.guardForOrder(c)
	case check.isMixed(c):
		g := c.guardLeft(sampleOf(check.firstKind(c.b)))
		g.mixed = true
		return g
	}
	// A guard would keep a join from using an index, so unknown values are checked only against a constant.
	var g guard
	switch {
	case c.a.values == "" && c.b.constant && check.firstKind(c.b).some(numbers|numerals):
		g = c.guardLeft(sampleOf(check.firstKind(c.b)))
	case c.b.values == "" && c.a.constant && check.firstKind(c.a).some(numbers|numerals) && !c.inSubquery:
		g = c.guardRight(sampleOf(check.firstKind(c.a)))
	}
	g.lenient = true
	return g
}

// guardForOrder guards a side whose type is not known. The other side can still use an index.
func (check typeCheck) guardForOrder(c condition) guard {
	a := check.soleType(c.a)
	b := check.soleType(c.b)
	switch {
	case a != 0 && a == b:
		return guard{}
	case b != 0:
		g := c.guardLeft(sampleOf(b))
		g.mixed = a != 0
		return g
	case a != 0:
		return c.guardRight(sampleOf(a))
	case c.left.text.isEnclosed() && c.right.text.isEnclosed(): // these may be rows, which no function takes
		return guard{}
	case c.right.text.has("select"): // a sample is evaluated a second time
		return c.guardRight(check.textOf(c.left.text))
	}
	return c.guardLeft(check.textOf(c.right.text))
}

// keepingCollation moves a guard to the other side if it would hide the collation that a subquery or an alias has given
// to a column. A comparison uses that of its left column, or else that of its right one.
func (check typeCheck) keepingCollation(g guard) guard {
	if g.inSubquery || !g.operand.isColumn() || !check.collates {
		return g
	}
	var moved guard
	if g.left.text.isColumn() {
		moved = g.guardRight(check.textOf(g.left.text))
	} else {
		moved = g.guardLeft(check.textOf(g.right.text))
	}
	moved.lenient, moved.mixed = g.lenient, g.mixed
	return moved
}

// isColumn reports whether the tokens name a column. Parentheses and a plus sign keep its collation.
func (ts tokens) isColumn() bool {
	switch {
	case ts.at(0).is("+"):
		return ts.skip(1).isColumn()
	case ts.isEnclosed():
		return ts.inside(0).isColumn()
	}
	return len(ts) == 2*len(ts.dottedNames(0))-1
}

func (c condition) guardLeft(sample string) guard {
	return guard{condition: c, checked: c.a, operand: c.left.text, sample: sample}
}

func (c condition) guardRight(sample string) guard {
	return guard{condition: c, checked: c.b, operand: c.right.text, sample: sample}
}

// sampleOf returns a number, or text that spells one.
func sampleOf(k kinds) string {
	if k.some(numbers) {
		return "0"
	}
	return "'0'"
}

func withGuards(text string, ts tokens, guards []guard) string {
	var insertions []insertion
	for i, g := range guards {
		opening := fmt.Sprintf(" %s(%d, %s, ", guardName, i, g.sample)
		insertions = append(insertions, insertion{g.operand[0].start, opening}, insertion{g.operand[len(g.operand)-1].end, ")"})
	}
	return withInsertions(text, ts, insertions)
}

// registerGuards defines guardName, and returns where it records its failure. The function is not declared
// deterministic, or SQLite could evaluate it ahead of the conditions that precede it.
func registerGuards(conn *sqlite3.Conn, guards []guard) (*mismatch, error) {
	failed := new(mismatch)
	return failed, conn.CreateFunction(guardName, 3, sqlite3.INNOCUOUS, func(ctx sqlite3.Context, arguments ...sqlite3.Value) {
		position := arguments[0].Int()
		sample, value := arguments[1], arguments[2]
		if position < 0 || position >= len(guards) { // the query itself has called the function
			ctx.ResultError(fmt.Errorf("no such function: %s", guardName))
			return
		}
		if m, isMixed := guards[position].compare(sample, value); isMixed {
			*failed = m
			ctx.ResultError(sqlite3.MISMATCH)
			return
		}
		ctx.ResultValue(value)
	})
}

// compare reports whether one of two values is a number, and the other text.
func (g *guard) compare(sample, value sqlite3.Value) (_ mismatch, isMixed bool) {
	if sample.Type() == sqlite3.NULL || value.Type() == sqlite3.NULL || isNumber(sample) == isNumber(value) {
		return mismatch{}, false
	}
	other := g.a
	if g.checked == g.a {
		other = g.b
	}
	m := mismatch{condition: g.condition, number: other, text: g.checked}
	text := value
	if isNumber(value) {
		m.number, m.text = m.text, m.number
		text = sample
	}
	m.found = wordKind
	if text.Type() == sqlite3.TEXT {
		m.found = kindOfText(text.Text())
	}
	return m, !g.lenient || m.found.some(numerals)
}

func isNumber(v sqlite3.Value) bool { return v.Type() == sqlite3.INTEGER || v.Type() == sqlite3.FLOAT }
