package importexport

// This file finds the values of --omit, --type, --null, --decimal and the flags of times with which the rows of a CSV file can be read.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// columnFlags collects what the columns need.
type columnFlags struct {
	file    *csvFile
	preview *preview
	records []record

	surplus     []string // the columns that the object would refuse
	types       []string // as column=type
	examples    []string // of the columns without a type
	remarks     []string // on the types that are not the obvious ones
	hasAmounts  bool     // among types
	null        string   // the text for nil, given or advised
	numbers     []string // the cells that --decimal would affect
	ambiguous   []string // those of them that need it, whatever the delimiter
	times       timeFlags
	timeColumns []int // the indexes of those that need a clockCheck
}

// adviseColumns adds the flags that the records need. untyped has an example for each column that must get a type.
// It returns the indexes of the columns of times that need a clockCheck.
func (f *csvFile) adviseColumns(p *preview, records []record, untyped map[*column]string, a *advice) (timeColumns []int) {
	flags := columnFlags{file: f, preview: p, records: records, null: f.options.Null, times: timeFlags{format: &f.options.Times}}
	for _, c := range f.importedColumns() {
		switch {
		case c != &f.key && f.options.refuses(c.name):
			flags.addRefused(c)
		case !c.declared:
			flags.addUndeclared(c, untyped[c])
		case c.typ != typeString && f.options.From == 0: // a resumed import skips the cells that have stopped it
			flags.addDeclared(c)
		}
	}
	if flags.surplus != nil {
		a.omit(flags.surplus, f.options)
	}
	flags.adviseTypes(a)
	flags.adviseNull(a)
	flags.adviseDecimal(a)
	flags.times.advise(a)
	return flags.timeColumns
}

// addRefused notes a column that the method lacks, unless all its cells are nil.
func (cf *columnFlags) addRefused(c *column) {
	hasValue := func(r record) bool { return c.index < len(r.cells) && !cf.file.isNull(r.cells[c.index], false) }
	if slices.ContainsFunc(cf.records, hasValue) {
		cf.surplus = append(cf.surplus, cf.preview.flagName(c))
	}
}

// addUndeclared finds a type that reads all cells of a column. Without an example from the sample, plain text needs none.
func (cf *columnFlags) addUndeclared(c *column, example string) {
	cells := cf.file.cellsOf(c, cf.records)
	typ, shown := suggestedType(cells, false)
	if typ == "" && example == "" {
		return
	}
	typ = cmp.Or(typ, typeString)
	null, odd := cf.oddCell(c, typ)
	if odd != "" {
		typ = typeString
	}
	if !cf.addType(c, typ) {
		return
	}
	cf.examples = append(cf.examples, fmt.Sprintf("%q (%s)", cf.preview.flagName(c), cmp.Or(shown, example)))
	if odd != "" {
		cf.remarks = append(cf.remarks, fmt.Sprintf("%v would be text because of %s", c, odd))
		return
	}
	cf.null = null
	cf.addCells(c, cells, typ)
}

// addDeclared finds the flags that a column's type needs. A cell that no flag makes readable stops the import at its row.
func (cf *columnFlags) addDeclared(c *column) {
	cells := cf.file.cellsOf(c, cf.records)
	typ := c.typ
	if typ == typeNumber && slices.ContainsFunc(cells, needsAmount) {
		if _, odd := cf.oddCell(c, typeAmount); odd == "" {
			typ = typeAmount
			if cf.addType(c, typ) {
				cf.remarks = append(cf.remarks, fmt.Sprintf("%v has %.20q, which is not a plain number", c, cells[slices.IndexFunc(cells, needsAmount)]))
			}
		}
	}
	if len(cells) > 0 && (typ == typeNumber || typ == typeInteger) && len(matching(cells, looksLikeDate)) == len(cells) {
		typ = typeTime
		if cf.addType(c, typ) {
			cf.remarks = append(cf.remarks, fmt.Sprintf("%v has dates such as %.30q, which time stores as Unix seconds", c, cells[0]))
		}
	}
	if !c.required && c.index != cf.file.key.index {
		cf.null, _ = cf.oddCell(c, typ)
	}
	cf.addCells(c, cells, typ)
}

// addType reports whether the column is new, since the key column comes twice.
func (cf *columnFlags) addType(c *column, typ string) bool {
	pair := cf.preview.flagName(c) + "=" + typ
	if slices.Contains(cf.types, pair) {
		return false
	}
	cf.types = append(cf.types, pair)
	cf.hasAmounts = cf.hasAmounts || typ == typeAmount
	return true
}

// addCells notes the cells of a column, which may need further flags as the given type.
func (cf *columnFlags) addCells(c *column, cells []string, typ string) {
	switch typ {
	case typeTime:
		if len(cells) == 0 || slices.ContainsFunc(cells, isNotISO) { // a program's dates and UTC are not worth a search
			cf.timeColumns = append(cf.timeColumns, c.index)
		}
		for _, cell := range cells {
			cf.times.add(cell)
		}
	case typeNumber, typeInteger:
		cf.numbers = append(cf.numbers, cells...)
	case typeAmount, typeCents:
		for _, cell := range cells {
			a, ok := splitAmount(cell)
			if !ok {
				continue
			}
			cf.numbers = append(cf.numbers, a.number)
			if a.isAmbiguous() {
				cf.ambiguous = append(cf.ambiguous, a.number)
			}
		}
	}
}

// oddCell describes the first cell of a column that a type can't read. It passes over the text for nil, which it
// returns: the one so far, or else the first that may stand for a missing value.
func (cf *columnFlags) oddCell(c *column, typ string) (null, odd string) {
	null = cf.null
	var unit columnUnit
	for _, r := range cf.records {
		if c.index >= len(r.cells) {
			continue
		}
		cell := r.cells[c.index]
		text := strings.TrimSpace(cell)
		switch {
		case text == "", cell == null, cf.file.isNull(cell, false), reads(typ, text, &unit):
		case null == "" && mayBeMissing(cell) && c.index != cf.file.key.index: // a key can't be nil
			null = cell
		case odd == "":
			odd = fmt.Sprintf("%.20q in line %d", text, r.line)
		}
	}
	return null, odd
}

// reads reports whether a type can read a cell, with the right values of --decimal and the flags of times.
func reads(typ, text string, unit *columnUnit) bool {
	switch typ {
	case typeString:
		return true
	case typeNumber, typeInteger:
		return looksLikeNumber(text)
	case typeTime:
		_, err := splitTime(text)
		return err == nil
	case typeAmount, typeCents:
		a, ok := splitAmount(text)
		return ok && looksLikeNumber(a.number) && a.digits() <= amountDigitsMax && unit.accepts(a)
	}
	c := column{typ: typ}
	_, err := c.appendCell(nil, text)
	return err == nil
}

func (cf *columnFlags) adviseTypes(a *advice) {
	if cf.examples != nil {
		a.explain("some columns have no type and may not be text, such as %s; to keep them as text, in which 9 sorts after 10, pass --type '*=string'; "+
			"otherwise check these types, and use string for codes such as postcodes", strings.Join(cf.examples[:min(len(cf.examples), examplesMax)], ", "))
	}
	a.reasons = append(a.reasons, cf.remarks[:min(len(cf.remarks), examplesMax)]...)
	if cf.hasAmounts {
		a.explain("amount reads ($1.50) as -1.5 and 5%% as 5, and cents reads $1.50 as 150")
	}
	if cf.types != nil {
		a.addFlag("--type", strings.Join(cf.types, ","))
	}
}

func (cf *columnFlags) adviseNull(a *advice) {
	o := cf.file.options
	isEscaped := func(cell string) bool { return cell != backslashNull && mayBeEscaped(cell, true) }
	hasEscapes := func(r record) bool { return slices.ContainsFunc(r.cells, isEscaped) }
	switch {
	case cf.null == o.Null:
	case cf.null == backslashNull && cf.file.delimiter == '\t' && o.Quoting == "" && slices.ContainsFunc(cf.records, hasEscapes):
		a.explain(`\N and other backslashes suggest a database's text, in which they are nil and escapes`)
		a.addFlag("--quoting", QuotingBackslash)
	default:
		a.explain("%s may stand for a missing value, and would be nil in every column", strings.TrimSpace(cf.null))
		a.addFlag("--null", cf.null)
	}
}

// adviseDecimal advises the separator with which more numbers can be read, if some need it.
func (cf *columnFlags) adviseDecimal(a *advice) {
	if cf.file.options.Decimal != "" {
		return
	}
	plain := column{typ: typeNumber, decimal: cf.file.columns[0].decimal}
	unreadable := matching(cf.numbers, func(cell string) bool {
		_, err := plain.parseNumber(cell)
		return err != nil
	})
	unreadable = append(unreadable, cf.ambiguous...)
	if len(unreadable) == 0 {
		return
	}
	withPoint := len(matching(cf.numbers, func(cell string) bool { return isNumberWith(".", cell) }))
	withComma := len(matching(cf.numbers, func(cell string) bool { return isNumberWith(",", cell) }))
	decimal := "."
	if withComma > withPoint {
		decimal = ","
	}
	i := slices.IndexFunc(unreadable, func(cell string) bool { return isNumberWith(decimal, cell) })
	switch {
	case i < 0:
	case withPoint != withComma:
		a.explain("numbers such as %.20q need a decimal separator; check that it is '%s'", unreadable[i], decimal)
		a.addFlag("--decimal", decimal)
	case isNumberWith(",", unreadable[i]):
		a.explain("%.20q can be read in two ways; name the decimal separator with --decimal, as '.' or ','", unreadable[i])
	}
}

// adviseApostrophes names the choice that the first cell with an export's apostrophe would ask for.
func (f *csvFile) adviseApostrophes(records []record, a *advice) {
	for _, r := range records {
		if err := f.handleApostrophes(r.cells); err != nil {
			a.explain("in line %d, %v", r.line, err)
			return
		}
	}
}
