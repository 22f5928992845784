package transfer

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/codec"
)

// csvFile reads the data rows of a CSV file.
type csvFile struct {
	layout
	reader  *csv.Reader
	limit   *io.LimitedReader // bounds the size of the current row
	line    int               // line number of the most recent record
	columns []column
	names   map[string]bool // of the columns, in lower case
	key     column          // the Options.Key column; index is -1 if there is none
	from    int
	options *Options
	merges  int // the number of rows that looked like several
}

// mergeWarningsMax limits the warnings about rows that look like several.
const mergeWarningsMax = 10

func csvRows(file io.Reader, sample []byte, o *Options) (Rows, error) {
	l, err := findLayout(sample, o)
	if err != nil {
		return nil, err
	}
	f := &csvFile{layout: l, limit: &io.LimitedReader{R: &quotedCRLF{Reader: file, options: o}}, from: max(o.From, l.headerLine+1), options: o}
	o.foundHeader = l.headerLine
	named := l // f.layout keeps the header as written, to recognize a repetition
	named.header = slices.Clone(l.header)
	f.handleApostrophes(l.headerLine, named.header)
	if f.columns, f.key, err = columnsOf(named, o); err != nil {
		return nil, err
	}
	f.names = map[string]bool{}
	for _, c := range f.columns {
		f.names[strings.ToLower(c.name)] = true
	}
	if l.padded {
		o.notef("the header has a space after each delimiter, so leading spaces are removed from all cells, except inside quotes")
	}
	if o.NoKey {
		o.notef("--no-key has no effect on CSV")
	}
	isNumber := func(c column) bool { return c.typ == typeNumber || c.typ == typeInteger }
	if o.Decimal != "" && !isNumber(f.key) && !slices.ContainsFunc(f.columns, isNumber) {
		o.notef("--decimal has no effect, because no column is a number; pass --type COLUMN=number")
	}
	f.reader = l.reader(f.limit)
	f.reader.ReuseRecord = true
	return f.next, nil
}

func (f *csvFile) next() (Row, error) {
	for {
		f.limit.N = rowBytesMax
		cells, err := f.reader.Read()
		var syntax *csv.ParseError
		switch {
		case errors.As(err, &syntax):
			f.line, err = syntax.StartLine, fmt.Errorf(`%w; a cell that contains " must be quoted, with each " doubled`, syntax.Err)
		case err == nil:
			f.line, _ = f.reader.FieldPos(0)
		case errors.Is(err, io.EOF):
			return Row{}, err
		default: // a read error: resume after the last row that was returned
			return Row{}, &RowError{f.line + 1, err}
		}
		if f.limit.N == 0 {
			return Row{}, &RowError{f.line, fmt.Errorf("%w; is a closing quote missing?", errRowSize)}
		}
		if err == nil && f.line == f.headerLine {
			f.warnIfMerged(cells)
		}
		if err == nil && f.line > f.headerLine && f.line < f.from && f.from <= f.lastLine(cells) {
			f.options.notef("line %d is inside the row that starts in line %d, so that row is skipped", f.from, f.line)
		}
		reordered := err == nil && len(cells) > 1 && !f.repeatsHeader(cells) && f.hasHeaderNames(cells, equal)
		if reordered && f.headerLine < f.line && f.line < f.from {
			f.options.noteOncef("line %d, which is skipped, repeats the header in another order; all rows are read in the order of line %d", f.line, f.headerLine)
		}
		// Skip blank rows, and rows before the line where the import resumes. Do not skip a
		// malformed row that extends past that line, such as one with an unclosed quote.
		if f.line < f.from && (syntax == nil || syntax.Line < f.from) || err == nil && filled(cells) == 0 {
			continue
		}
		if err == nil && f.repeatsHeader(cells) {
			f.options.noteOncef("line %d repeats the header, so it is skipped, like any later repetition", f.line)
			continue
		}
		if err == nil && cells[0] == "sep=" && filled(cells) == 1 {
			f.options.noteOncef("line %d declares a delimiter, so it is skipped, like any later such line", f.line)
			continue
		}
		if reordered {
			err = fmt.Errorf("this row repeats the header in line %d in another order; import the files separately", f.headerLine)
		}
		var args []byte
		if err == nil {
			f.handleApostrophes(f.line, cells)
			if args, err = f.args(cells); err != nil && isTotal(cells[0]) {
				err = fmt.Errorf("%w; if this row is a total, delete it", err)
			}
		}
		if err != nil {
			return Row{}, &RowError{f.line, err}
		}
		f.warnIfShifted(cells)
		if isTotal(cells[0]) {
			f.options.noteOncef("line %d, %q, looks like a total, and is imported like any other row; later cases are not listed", f.line, cells[0])
		}
		if f.hasHeaderNames(cells, strings.EqualFold) || f.resemblesHeader(cells) {
			f.options.noteOncef("line %d looks like a header, and is imported like any other row; if it is one, import the files separately; later cases are not listed", f.line)
		}
		if slices.ContainsFunc(cells, func(cell string) bool { return strings.Contains(cell, "\x00") }) {
			f.options.noteOncef("line %d contains a NUL byte, which is imported as part of its cell; the file may be damaged; later cases are not listed", f.line)
		}
		if strings.HasPrefix(cells[0], bom) {
			f.options.noteOncef("line %d starts with a byte order mark, which is imported as part of its first cell; were two files joined? Later cases are not listed", f.line)
		}
		if len(f.below) > 0 && f.line == f.below[0].line && startsWithUnits(f.below) {
			f.options.notef("line %d looks like a row of units, and is imported like any other row; if it is one, delete it", f.line)
		}
		f.warnIfMerged(cells)
		for i := range f.columns {
			if c := &f.columns[i]; c.typ == typeJSON {
				f.options.checkRepeatedKey(f.line, []byte(cells[c.index]))
			}
		}
		return Row{f.line, args}, nil
	}
}

// lastLine returns the line in which the current row ends.
func (f *csvFile) lastLine(cells []string) int {
	line := f.line
	for _, cell := range cells {
		line += strings.Count(cell, "\n")
	}
	return line
}

// quotedCRLF warns when a CRLF inside a quoted cell is read through it, because csv.Reader
// drops its CR. It also warns of a line break there that crLines may have converted, and of a
// lone CR elsewhere.
type quotedCRLF struct {
	io.Reader
	options *Options
	lines   int // the number of complete lines
	quoted  bool
	afterCR bool
}

func (r *quotedCRLF) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	for _, c := range p[:n] {
		switch c {
		case '"':
			r.quoted = !r.quoted
		case '\n':
			switch r.lines++; {
			case !r.quoted || r.lines < r.options.From:
			case r.options.crLines:
				r.options.noteOncef("line %d ends inside quotes; any CR there is imported as LF, whereas JSON Lines preserves it", r.lines)
			case r.afterCR:
				r.options.noteOncef("line %d ends with CRLF inside quotes; all such line breaks are imported as LF, whereas JSON Lines preserves them", r.lines)
			}
		}
		if r.afterCR && !r.quoted && c != '\n' && c != '"' && r.lines+1 >= r.options.From {
			r.options.noteOncef("line %d contains a CR, which is imported as part of its cell; does the file mix line ends? Later cases are not listed", r.lines+1)
		}
		r.afterCR = c == '\r'
	}
	return n, err
}

// warnIfMerged warns about a row that spans several lines, each of which has enough delimiters
// to be a row. Two stray quotes in one column, such as inch marks, are valid CSV for a single
// cell that holds all the rows between them.
func (f *csvFile) warnIfMerged(cells []string) {
	if f.merges > mergeWarningsMax || !slices.ContainsFunc(cells, func(cell string) bool { return strings.Contains(cell, "\n") }) {
		return
	}
	delimiter, needed := string(f.delimiter), f.columns[len(f.columns)-1].index
	lines, rows := strings.Split(strings.Join(cells, delimiter), "\n"), 0
	for _, line := range lines {
		if strings.TrimSpace(line) == "" {
			continue
		}
		if strings.Count(line, delimiter) < needed {
			return
		}
		rows++
	}
	if rows < 2 {
		return
	}
	if f.merges++; f.merges > mergeWarningsMax {
		f.options.notef("line %d and possibly later lines also start rows that look like several", f.line)
		return
	}
	f.options.notef(`lines %d to %d look like %d rows, but quotes join them, so they are imported as one; if a " is part of the text, quote its cell and double it`,
		f.line, f.line+len(lines)-1, rows)
}

// warnIfShifted warns about a row that differs from the header in width, but only by empty cells at
// its end. An unquoted delimiter causes that if the last column is empty.
func (f *csvFile) warnIfShifted(cells []string) {
	if len(cells) != len(f.header) && len(f.header) > 1 {
		f.options.noteOncef("line %d has %d cells, but the header has %d; check that its cells are not shifted, as by an unquoted %q; later such rows are not listed",
			f.line, len(cells), len(f.header), f.delimiter)
	}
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
			f.options.noteOncef("line %d: %.40q and similar cells keep their leading apostrophe; if 'syncsh export' added it, pass --apostrophes strip, otherwise --apostrophes keep", line, cell)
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

// withoutEmptyEnd removes the empty cells at the end of a row, whose number varies between files.
func withoutEmptyEnd(cells []string) []string {
	for len(cells) > 1 && strings.TrimSpace(cells[len(cells)-1]) == "" {
		cells = cells[:len(cells)-1]
	}
	return cells
}

// resemblesHeader reports whether cells has the names of at least half of the columns, as the
// header of a similar file does. A single name counts only in its own column.
func (f *csvFile) resemblesHeader(cells []string) bool {
	inPlace, moved := 0, 0
	for _, c := range f.columns {
		if name := columnName(cells[c.index]); strings.EqualFold(name, c.name) {
			inPlace++
		} else if f.names[strings.ToLower(name)] {
			moved++
		}
	}
	same := inPlace + moved
	return 2*same >= len(f.columns) && (inPlace > 0 || moved > 1)
}

// hasHeaderNames reports whether cells are the header's names in any order. The rows below
// such a header would be imported with their columns swapped.
func (f *csvFile) hasHeaderNames(cells []string, same func(a, b string) bool) bool {
	cells = withoutEmptyEnd(cells)
	if len(cells) != len(withoutEmptyEnd(f.header)) {
		return false
	}
	matches := func(cell string) func(string) bool {
		return func(name string) bool { return same(columnName(cell), name) }
	}
	if !slices.ContainsFunc(f.header, matches(cells[0])) { // spares most rows the copy
		return false
	}
	unmatched := slices.Clone(f.header)
	for _, cell := range cells {
		i := slices.IndexFunc(unmatched, matches(cell))
		if i < 0 {
			return false
		}
		unmatched = slices.Delete(unmatched, i, i+1)
	}
	return true
}

func equal(a, b string) bool { return a == b }

func (f *csvFile) args(cells []string) (b []byte, err error) {
	if last := f.columns[len(f.columns)-1]; len(cells) <= last.index {
		return nil, fmt.Errorf("too few cells: found %d, expected %d as in the header in line %d", len(cells), last.index+1, f.headerLine)
	}
	size, present := 0, 0
	for i, cell := range cells {
		if (i >= len(f.header) || f.header[i] == "") && strings.TrimSpace(cell) != "" {
			return nil, fmt.Errorf("cell %d, %.40q, has no name in the header in line %d; quote cells that contain %q, or pass --header-line if that is not the header",
				i+1, cell, f.headerLine, f.delimiter)
		}
		if !utf8.ValidString(cell) {
			return nil, fmt.Errorf("cell %d, %.40q, %w", i+1, cell, errNotUTF8)
		}
		size += len(cell)
	}
	for i := range f.columns {
		if c := &f.columns[i]; !c.omits(cells[c.index]) {
			present, size = present+1, size+len(c.name)+16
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
		if c := &f.columns[i]; err == nil && !c.omits(cells[c.index]) {
			b, err = c.appendCell(codec.AppendString(b, c.name), cells[c.index])
		}
	}
	return b, err
}

var errNotUTF8 = errors.New(`is not UTF-8; save the file as "CSV UTF-8", or convert it with iconv`)
