package transfer

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/diag"
)

// csvFile reads the data rows of a CSV file.
type csvFile struct {
	layout
	reader  *cellReader
	limit   *io.LimitedReader // bounds the size of the current row
	line    int               // line number of the most recent record
	null    []bool            // which of its cells stand for a missing value
	columns []column
	key     column // the Options.Key column; index is -1 if there is none
	from    int
	options *Options

	rowNumber int // the latest number in an unnamed first column; -1 before the first
}

func csvRows(file io.Reader, sample []byte, o *Options) (Rows, error) {
	l, err := findLayout(sample, o)
	if err != nil {
		return nil, err
	}
	f := &csvFile{layout: l, limit: &io.LimitedReader{R: file, N: rowBytesMax}, from: max(o.From, l.headerLine+1), options: o, rowNumber: -1}
	named := l // f.layout keeps the header as written, to recognize a repetition
	named.header = slices.Clone(l.header)
	f.handleApostrophes(l.headerLine, named.header)
	if o.Quoting == QuotingBackslash {
		for i, name := range named.header {
			named.header[i] = unescape(name)
		}
	}
	if f.columns, f.key, err = columnsOf(named, o); err != nil {
		return nil, err
	}
	f.reader = newCellReader(f.limit, &f.layout, o.Quoting)
	f.reader.options = o
	return f.next, f.reader.skipTitles()
}

func (f *csvFile) next() (Row, error) {
	for {
		cells, err := f.read()
		if err != nil {
			return Row{}, err
		}
		if f.skips(cells) {
			continue
		}
		f.warnIfAmbiguous(cells)
		first := cells[0]
		f.decode(cells)
		if filled(cells) == 0 {
			continue
		}
		args, err := f.args(cells)
		if err != nil {
			if isTotal(first) {
				err = fmt.Errorf("%w; if this row is a total, delete it", err)
			}
			return Row{}, &RowError{f.line, err}
		}
		f.warnIfAltered(cells)
		return Row{f.line, args}, nil
	}
}

// read returns the next record that starts at or after the line where the import begins.
func (f *csvFile) read() ([]string, error) {
	for {
		f.limit.N = rowBytesMax
		cells, line, err := f.reader.read()
		syntax, malformed := errors.AsType[*csv.ParseError](err)
		switch {
		case errors.Is(err, io.EOF):
			return nil, err
		case err != nil && !malformed: // resume after the last row that was returned
			return nil, &RowError{f.line + 1, err}
		}
		f.line = line
		switch {
		case f.limit.N == 0:
			return nil, &RowError{f.line, fmt.Errorf("%w; is a closing quote missing?", errRowSize)}
		case malformed && syntax.Line >= f.from: // even if it starts earlier, as it may with an unclosed quote
			return nil, &RowError{f.line, fmt.Errorf("%w; %s", syntax.Err, quotingAdvice)}
		case f.line >= f.from:
			return cells, nil
		case f.line > f.headerLine && f.from <= f.line+lineBreaks(cells):
			f.options.warn(diag.RowSkipped, "line %d is inside the row that starts in line %d, so that row is skipped", f.from, f.line)
		}
	}
}

const quotingAdvice = `a cell that contains " must be quoted, with each " doubled; if the file quotes no cells, pass --quoting none, or --quoting backslash for PostgreSQL's or MySQL's text`

func lineBreaks(cells []string) (n int) {
	for _, cell := range cells {
		n += strings.Count(cell, "\n")
	}
	return n
}

// skips reports whether a record belongs to the start of another file that was appended.
func (f *csvFile) skips(cells []string) bool {
	switch {
	case f.repeatsHeader(cells):
		f.options.warnOnce(diag.RowSkipped, "line %d repeats the header, so it is skipped, like any later repetition", f.line)
	case cells[0] == "sep=" && filled(cells) == 1:
		f.options.warnOnce(diag.RowSkipped, "line %d declares a delimiter, so it is skipped, like any later such line", f.line)
	default:
		return false
	}
	return true
}

// decode replaces the cells of a record by their values, and sets f.null.
func (f *csvFile) decode(cells []string) {
	cells[0] = strings.TrimPrefix(cells[0], bom) // concatenated files can have one on any line
	escaped := f.options.Quoting == QuotingBackslash
	f.null = f.null[:0]
	for i, cell := range cells {
		null := cell != "" && cell == f.options.Null || escaped && cell == backslashNull
		if null {
			cells[i] = ""
		} else if escaped {
			cells[i] = unescape(cell)
		}
		f.null = append(f.null, null)
	}
	f.handleApostrophes(f.line, cells)
	if f.header[0] == "" {
		f.dropRowNumber(cells)
	}
}

// dropRowNumber empties the unnamed first cell if it is a row number, as pandas and R write it.
// Numbers that don't count the rows may be data, so they get a warning.
func (f *csvFile) dropRowNumber(cells []string) {
	n, err := strconv.Atoi(cells[0])
	if err != nil || n < 0 {
		return
	}
	startsCount := f.rowNumber < 0 && f.from > f.headerLine+1 || n <= 1 // each of several appended files starts over
	if !startsCount && n != f.rowNumber+1 {
		f.options.warnOnce(diag.RowAltered, "the first column has no name, so it is not imported; if %d in line %d is more than a row number, name the column in the header", n, f.line)
	}
	cells[0], f.rowNumber = "", n
}

// handleApostrophes removes the apostrophes that an export adds, or warns that they are
// kept. They are not removed by default, because the file may have another origin.
func (f *csvFile) handleApostrophes(line int, cells []string) {
	for i, cell := range cells {
		switch {
		case !hasApostrophe(cell):
		case f.options.Apostrophes == ApostrophesStrip:
			cells[i] = cell[1:]
		case f.options.Apostrophes == "":
			f.options.warnOnce(diag.AmbiguousFile, "line %d: %.40q and similar cells keep their leading apostrophe; if 'syncsh export' added it, pass --apostrophes strip, otherwise --apostrophes keep", line, cell)
		}
	}
}

// warnIfAmbiguous warns about a record that can be read in two ways, unless a flag has chosen one.
func (f *csvFile) warnIfAmbiguous(cells []string) {
	o := f.options
	if o.HeaderLine == 0 && f.reordersHeader(cells) {
		o.warnOnce(diag.AmbiguousFile, "line %d has the header's names in another order, and is imported as a row; if it starts another file, the rows below it get the wrong columns; otherwise pass --header-line %d",
			f.line, f.headerLine)
	}
	if o.Quoting != "" {
		return
	}
	tabs, quoted := f.delimiter == '\t', f.reader.quoting == QuotingCSV
	for _, cell := range cells {
		switch {
		case cell == o.Null:
		case tabs && !quoted && mayBeEscaped(cell):
			o.warnOnce(diag.AmbiguousFile, "line %d: the backslashes in %.40s and similar cells are imported as text; if PostgreSQL or MySQL wrote the file, pass --quoting backslash, otherwise --quoting none", f.line, cell)
		case cell == backslashNull && o.Null == "":
			o.warnOnce(diag.AmbiguousFile, `line %d: \N is imported as text; pass --null '\N' if it stands for a missing value, otherwise --quoting csv`, f.line)
		case f.mayBeUnquoted() && strings.Contains(cell, "\n") && f.mayBeSeveralRows(cells):
			o.warnOnce(diag.AmbiguousFile, "quotes join lines %d to %d into one row; if the quotes are part of the text, pass --quoting none, otherwise --quoting csv", f.line, f.line+lineBreaks(cells))
		}
	}
}

// mayBeSeveralRows reports whether each line of a record is as wide as the header.
func (f *csvFile) mayBeSeveralRows(cells []string) bool {
	delimiter := string(f.delimiter)
	for line := range strings.Lines(strings.Join(cells, delimiter)) {
		if strings.Count(line, delimiter) != len(f.header)-1 {
			return false
		}
	}
	return true
}

// warnIfAltered warns about a row that is imported, but possibly not as it was meant.
func (f *csvFile) warnIfAltered(cells []string) {
	// The surplus cells are empty. An unquoted delimiter causes that if the last column is empty, but
	// so does a program that ends every row with a delimiter.
	if len(cells) > len(f.header) && len(f.header) > 1 && f.fitting > 1 {
		f.options.warnOnce(diag.RowAltered, "line %d has %d cells, but the header has %d; an unquoted %q shifts the cells after it; later cases are not listed",
			f.line, len(cells), len(f.header), f.delimiter)
	}
	for i := range f.columns {
		if c := &f.columns[i]; c.typ == typeJSON {
			f.options.checkRepeatedKey(f.line, []byte(cells[c.index]))
		}
	}
}

func isTotal(cell string) bool {
	return slices.ContainsFunc([]string{"total", "total:", "totals", "grand total", "subtotal", "sum"}, func(word string) bool { return strings.EqualFold(cell, word) })
}

// repeatsHeader reports whether cells repeat the header, as in concatenated files. A single cell
// does not count, because it may be a value that equals the name of its column.
func (f *csvFile) repeatsHeader(cells []string) bool {
	return len(cells) > 1 && slices.EqualFunc(withoutEmptyEnd(cells), withoutEmptyEnd(f.header), func(cell, name string) bool { return columnName(cell) == name })
}

// reordersHeader reports whether cells, which don't repeat the header, have its names.
func (f *csvFile) reordersHeader(cells []string) bool {
	if len(cells) < 2 || !slices.Contains(f.header, columnName(cells[0])) { // spares most rows the copies
		return false
	}
	var names []string
	for _, cell := range withoutEmptyEnd(cells) {
		names = append(names, columnName(cell))
	}
	slices.Sort(names)
	return slices.Equal(names, slices.Sorted(slices.Values(withoutEmptyEnd(f.header))))
}

// withoutEmptyEnd removes the empty cells at the end of a row, whose number varies between files.
func withoutEmptyEnd(cells []string) []string {
	for len(cells) > 1 && strings.TrimSpace(cells[len(cells)-1]) == "" {
		cells = cells[:len(cells)-1]
	}
	return cells
}

// checkCells rejects a row that does not fit the header, or is not UTF-8.
func (f *csvFile) checkCells(cells []string) error {
	if last := f.columns[len(f.columns)-1]; len(cells) <= last.index {
		return fmt.Errorf("too few cells: found %d, expected %d as in the header in line %d", len(cells), last.index+1, f.headerLine)
	}
	for i, cell := range cells {
		switch unnamed := (i >= len(f.header) || f.header[i] == "") && strings.TrimSpace(cell) != ""; {
		case unnamed && i == 0:
			return fmt.Errorf("the first column has no name, but %.40q is not a row number; name that column in line %d, or remove it", cell, f.headerLine)
		case unnamed:
			return fmt.Errorf("cell %d, %.40q, has no name in the header in line %d; quote cells that contain %q, or pass --header-line if that is not the header",
				i+1, cell, f.headerLine, f.delimiter)
		case !utf8.ValidString(cell):
			return fmt.Errorf("cell %d, %.40q, %w", i+1, cell, errNotUTF8)
		}
	}
	return nil
}

// omits reports whether a column is left out of the current row's table.
func (f *csvFile) omits(c *column, cells []string) bool {
	return f.null[c.index] || c.omits(cells[c.index])
}

func (f *csvFile) args(cells []string) (b []byte, err error) {
	if err := f.checkCells(cells); err != nil {
		return nil, err
	}
	size, present := 0, 0
	for i := range f.columns {
		switch c := &f.columns[i]; {
		case !f.omits(c, cells):
			present, size = present+1, size+len(c.name)+len(cells[c.index])+16
		case c.required:
			return nil, fmt.Errorf("%v is null, but the method requires a value", c)
		}
	}
	b = make([]byte, 0, size+32)
	if f.key.index < 0 {
		b = codec.AppendArrayLen(b, 1)
	} else if key := cells[f.key.index]; strings.TrimSpace(key) == "" {
		return nil, fmt.Errorf("the key column %q is empty", f.key.name)
	} else if b, err = f.key.appendCell(codec.AppendArrayLen(b, 2), key); err != nil {
		return nil, err
	}
	b = codec.AppendMapLen(b, present)
	for i := range f.columns {
		if c := &f.columns[i]; !f.omits(c, cells) {
			if b, err = c.appendCell(codec.AppendString(b, c.name), cells[c.index]); err != nil {
				return nil, withNullAdvice(err, cells[c.index])
			}
		}
	}
	return b, nil
}

// withNullAdvice adds advice to the error about a cell that some programs write for a missing value.
func withNullAdvice(err error, cell string) error {
	if !slices.Contains([]string{backslashNull, "NULL", "NA", "NaN", "N/A", "#N/A", "n/a"}, cell) {
		return err
	}
	return fmt.Errorf("%w; if it stands for a missing value, pass --null '%s'", err, cell)
}

var errNotUTF8 = errors.New(`is not UTF-8; save the file as "CSV UTF-8", or convert it with iconv`)
