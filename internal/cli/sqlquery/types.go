package sqlquery

// In SQLite no number equals any text, and every number is less, unless a column's declared type converts one of
// them. Our columns have no types, so "at > strftime('%s', 'now')" would hold for no row, and a join of 17 with '17'
// would be empty. This file refuses such comparisons. Declaring types instead would make the keys 1 and '1' equal,
// and would still compare a time with a date wrongly.

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/ncruces/go-sqlite3"
)

// kinds is a set of the kinds of values.
type kinds int

const (
	integerKind kinds = 1 << iota
	realKind
	digitsKind  // text as an integer is printed
	decimalKind // any other text that spells a number, such as 007 or 9.50
	dateKind    // text that begins with a date
	emptyKind   // text without a character
	wordKind    // any other text, or a blob

	numbers  = integerKind | realKind
	numerals = digitsKind | decimalKind
	texts    = numerals | dateKind | emptyKind | wordKind
)

func (k kinds) some(of kinds) bool { return k&of != 0 }

func (k kinds) only(of kinds) bool { return k != 0 && k&^of == 0 }

var (
	decimalText = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?\s*$`) })
	dateText    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\d{4}-\d\d-\d\d`) })
)

// kindOf returns the kind of a statement's first column.
func kindOf(row *sqlite3.Stmt) kinds {
	switch row.ColumnType(0) {
	case sqlite3.INTEGER:
		return integerKind
	case sqlite3.FLOAT:
		return realKind
	case sqlite3.BLOB:
		return wordKind
	}
	return kindOfText(row.ColumnText(0))
}

func kindOfText(text string) kinds {
	switch n, _ := strconv.ParseInt(text, 10, 64); {
	case text == "":
		return emptyKind
	case text == strconv.FormatInt(n, 10):
		return digitsKind
	case decimalText().MatchString(text):
		return decimalKind
	case dateText().MatchString(text):
		return dateKind
	}
	return wordKind
}

// kindOfLiteral returns the kind of a string or a decimal number, and none for any other expression.
func (d *database) kindOfLiteral(ts tokens) kinds {
	if len(ts) == 1 && ts[0].kind == stringToken {
		return kindOfText(ts[0].text)
	}
	text := d.textOf(ts)
	if _, err := strconv.ParseInt(text, 10, 64); err == nil {
		return integerKind
	}
	if decimalText().MatchString(text) {
		return realKind
	}
	return 0
}

// A typeCheck remembers the kinds that each query for a side's values has found.
type typeCheck struct {
	*database
	first map[string]kinds
	all   map[string]kinds
}

// refuseMixedTypes fails if a comparison has only numbers on one side, and only text on the other.
func (d *database) refuseMixedTypes(conditions []condition) error {
	if d.mentions("typeof") || d.mentions("json_type") { // the query tells the types apart
		return nil
	}
	check := typeCheck{d, map[string]kinds{}, map[string]kinds{}}
	if !slices.ContainsFunc(conditions, check.isMixed) {
		return nil
	}
	var mixed, sound []condition
	for _, c := range conditions {
		if check.isMixed(c) {
			mixed = append(mixed, c)
		} else {
			sound = append(sound, c)
		}
	}
	// A query allows for both types if it also makes the same comparison soundly, as in id = 7 or id = '7'.
	allowed := map[[3]string]bool{}
	for _, c := range sound {
		allowed[d.essence(c)] = true
	}
	guarded := map[*side]bool{}
	isGuarded := func(s *side) bool {
		if _, known := guarded[s]; !known {
			guarded[s] = check.isGuarded(s, sound)
		}
		return guarded[s]
	}
	for _, c := range mixed {
		if !allowed[d.essence(c)] && !isGuarded(c.a) && !isGuarded(c.b) {
			return check.refusal(c)
		}
	}
	return nil
}

// sides returns first the side that may be a number.
func (check typeCheck) sides(c condition) (number, text *side) {
	if check.firstKind(c.a).some(numbers) {
		return c.a, c.b
	}
	return c.b, c.a
}

func (check typeCheck) isMixed(c condition) bool {
	if c.a.constant && c.b.constant {
		return false
	}
	switch number, text := check.sides(c); {
	case !check.firstKind(number).some(numbers), !check.firstKind(text).some(texts): // this spares most queries a scan
		return false
	case !c.isOrdered() && !check.allKinds(text).some(numerals): // no conversion would make them equal
		return false
	default:
		return check.allKinds(text).only(texts) && check.allKinds(number).only(numbers)
	}
}

func (check typeCheck) firstKind(s *side) kinds {
	if s.literal != 0 {
		return s.literal
	}
	found, known := check.first[s.values]
	if known {
		return found
	}
	for row := range check.valuesOf(s) {
		if row != nil {
			found = kindOf(row)
		}
		break
	}
	check.first[s.values] = found
	return found
}

// allKinds stops once it has seen both a number and text. It returns no kinds if some value is unknown.
func (check typeCheck) allKinds(s *side) kinds {
	if s.literal != 0 {
		return s.literal
	}
	found, known := check.all[s.values]
	if known {
		return found
	}
	for row := range check.valuesOf(s) {
		if row == nil {
			found = 0
			break
		}
		found |= kindOf(row)
		if found.some(numbers) && found.some(texts) {
			break
		}
	}
	check.all[s.values] = found
	return found
}

// valuesOf yields a row for each value, and nil if one can't be computed. The query itself may never reach that
// one, and otherwise reports the error.
func (d *database) valuesOf(s *side) iter.Seq[*sqlite3.Stmt] {
	return func(yield func(*sqlite3.Stmt) bool) {
		if s.values == "" {
			return
		}
		stmt, err := d.prepare(s.values)
		if err != nil {
			return
		}
		defer stmt.Close()
		for stmt.Step() {
			if !yield(stmt) {
				return
			}
		}
		if stmt.Err() != nil {
			yield(nil)
		}
	}
}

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

// refusal returns the error for a mixed condition. Its advice keeps a join able to use an index, which a cast to a
// number would prevent, and so would a conversion in the later table of a left join.
func (check typeCheck) refusal(c condition) error {
	numberSide, textSide := check.sides(c)
	number := check.nameOf(numberSide, c)
	text := check.nameOf(textSide, c)
	found := check.allKinds(textSide)
	filled := text
	if found.some(emptyKind) { // it would become 0
		filled = "nullif(" + text + ", '')"
	}
	asText := "cast(" + number + " as text)"
	if numberSide.text.isLiteral() {
		asText = "'" + number + "'"
	}
	spelledAlike := !found.some(decimalKind) && check.allKinds(numberSide).only(integerKind)

	advice := ""
	replace := func(old, with string) string { return "write " + with + " instead of " + old }
	switch {
	case c.isOrdered() && found.some(dateKind):
		advice = "if the number is a Unix time, " + replace(text, "unixepoch("+text+")")
		if !textSide.constant {
			advice = "compare it with a quoted date, such as '2026-01-01' or date('now', '-7 days'), or, " + advice
		}
	case found.only(emptyKind) && !textSide.text.isLiteral():
		advice = "to treat empty text as NULL, " + replace(text, filled)
	case !found.some(numerals):
		advice = "that text spells no number"
	case textSide.text.isLiteral():
		advice = replace(text, strings.TrimSpace(textSide.text[0].text))
	case c.isOrdered():
		advice = replace(text, "cast("+filled+" as real)")
	case spelledAlike && (numberSide.precedes(textSide) || found.some(wordKind|dateKind)):
		advice = replace(number, asText)
	default:
		advice = replace(text, filled+" + 0")
	}
	if c.using {
		advice = fmt.Sprintf("join on %s = %s, and %s", number, text, advice)
	}
	return fmt.Errorf("can't compare the number %s with the text %s; %s", number, text, advice)
}

// nameOf returns a side as the query writes it, or would write it without USING.
func (d *database) nameOf(s *side, c condition) string {
	switch table := s.item.name(); {
	case !c.using:
		return d.textOf(s.text)
	case table.isName():
		return spelled(table.text) + "." + d.textOf(s.text)
	}
	return "ALIAS." + d.textOf(s.text)
}
