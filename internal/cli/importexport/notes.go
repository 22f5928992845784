package importexport

// This file finds the notes below the rows of a CSV file, such as a source or footnotes. They are the final rows that
// have only their first cell. The import neither stores nor drops them without a flag, and advises one only for lines
// that are set apart from the rows: by too few cells, or by a blank or dashed line.

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/internal/diag"
)

// More lines or bytes than these are rows. Until it is known what they are, the import holds them in memory.
const (
	noteLinesMax = 1000
	noteBytesMax = 1 << 20
)

// A noteFinder follows the records below the header.
type noteFinder struct {
	lastRow   int  // the last line of the rows before notes, or 0 before the first row
	hadSparse bool // one of those rows had only its first cell
	hadGap    bool // one followed a blank line

	// The records since then, which may be notes if the input ends here:
	count, bytes int
	first        record
	lastLine     int
	hasSparse    bool // one of them has only its first cell
	isShort      bool // one of them has too few cells for a row
	apartAfter   int  // the last line before the first of them that is set apart, or 0 if none is
}

func (n *noteFinder) isOpen() bool { return n.count > 0 }

// close takes the records so far for rows.
func (n *noteFinder) close() {
	if n.isOpen() {
		*n = noteFinder{lastRow: n.lastLine, hadSparse: n.hadSparse || n.hasSparse, hadGap: n.hadGap || n.first.line > n.lastRow+1}
	}
}

// trackNotes shows a record to f.notes. Its cells are nil if its quotes are malformed.
func (f *csvFile) trackNotes(cells []string) {
	n := &f.notes
	named := len(withoutEmptyEnd(f.header))
	isSettled := f.options.KeepsSparse || f.options.LastLine != 0
	isBlankRow := cells != nil && isBlank(cells)
	if isSettled || named < 2 || f.line <= f.headerLine || isBlankRow {
		return
	}
	previous := max(n.lastRow, n.lastLine)
	followsGap := previous > 0 && f.line > previous+1
	isSparse := f.isSparse(cells)
	isShort := len(cells) < named
	hasNull := f.options.Null != "" && slices.Contains(cells, f.options.Null)
	isDashed := isDashed(cells) && !hasNull
	isApart := isShort || isDashed || (followsGap && !n.hadGap)
	looksNew := !n.hadSparse && !f.options.NullIsEmpty // a database's rows may well end with nil
	mayBeginNotes := isSparse && (isApart || looksNew)
	switch {
	case n.isOpen() && (isSparse || isShort || isDashed): // a note may have a delimiter or a quote
	case n.lastRow > 0 && (isDashed || mayBeginNotes):
		n.first = record{line: f.line, cells: []string{strings.Join(cells, "")}}
	default:
		n.close()
		n.hadSparse = n.hadSparse || isSparse
		n.hadGap = n.hadGap || followsGap
		n.lastRow = f.line + lineBreaks(cells)
		return
	}
	if isApart && n.apartAfter == 0 {
		n.apartAfter = previous
	}
	n.lastLine = f.line + lineBreaks(cells)
	n.hasSparse = n.hasSparse || isSparse
	n.isShort = n.isShort || isShort
	n.count++
	for _, cell := range cells {
		n.bytes += len(cell)
	}
	if n.count > noteLinesMax || n.bytes > noteBytesMax {
		n.close()
	}
}

// isDashed reports whether a record is a line that is drawn with dashes or the like. One or two may be a missing value.
func isDashed(cells []string) bool {
	found := false
	for _, cell := range cells {
		cell = strings.TrimSpace(cell)
		if cell != "" && (len(cell) < len("---") || strings.ContainsFunc(cell, isNoDash)) {
			return false
		}
		found = found || cell != ""
	}
	return found
}

func isNoDash(r rune) bool { return r != '-' && r != '=' && r != '_' }

// isSparse reports whether a record that is not blank has only its first cell, and that is no row number. If a sheet has
// empty columns before its table, the table's first cell counts too.
func (f *csvFile) isSparse(cells []string) bool {
	first := max(0, slices.IndexFunc(f.header, func(name string) bool { return name != "" }))
	if first > 0 && first < len(cells) && isBlank(cells[:first]) && filled(f.header) > 1 {
		return isBlank(cells[first+1:])
	}
	return cells != nil && isBlank(cells[1:]) && !(f.header[0] == "" && isDigits(cells[0]))
}

func isBlank(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool { return strings.TrimSpace(cell) != "" })
}

// describe names the notes, and what to do if they are rows. end is the last line to import if they are notes.
func (n *noteFinder) describe(end int) string {
	remedy := "pass --keep-sparse"
	switch {
	case n.apartAfter > n.lastRow:
		remedy = fmt.Sprintf("which they may be up to line %d, pass --last-line %[1]d", n.apartAfter)
	case n.isShort:
		remedy = "they have too few cells, so check that the file is complete"
	}
	return fmt.Sprintf("the lines from %d on look like notes, such as %.40q; if they are rows, %s; otherwise --last-line %d leaves them out",
		n.first.line, n.first.cells[0], remedy, end)
}

// next returns the next row. It holds back those that may be notes, until it knows.
func (f *csvFile) next() (Row, error) {
	for len(f.held) == 0 || f.notes.isOpen() {
		row, err := f.nextRow()
		switch {
		case len(f.held) == 0 && (!f.notes.isOpen() || errors.Is(err, io.EOF)):
			return row, err
		case errors.Is(err, io.EOF) && f.notes.isOpen():
			return Row{}, &RowError{max(f.notes.first.line, f.from), errors.New(f.notes.describe(f.notes.lastRow))}
		case len(f.held) == noteLinesMax: // an error may repeat without end
			f.notes.close()
		}
		f.held = append(f.held, parsed{row, err})
	}
	first := f.held[0]
	f.held = f.held[1:]
	return first.Row, first.err
}

// findNotes reads a file to its end. The result is open if the file ends with notes.
func (l layout) findNotes(file io.Reader, o *Options) noteFinder {
	f := newCSVFile(file, l, o.trial())
	if f.reader.skipTitles() != nil {
		return noteFinder{}
	}
	for {
		_, err := f.read()
		switch {
		case errors.Is(err, io.EOF):
			return f.notes
		case err != nil && !f.notes.isOpen(): // the import stops there
			return noteFinder{}
		}
	}
}

// adviseNotes refuses an input that is known to end with notes, and then returns options that leave them out.
func (l layout) adviseNotes(p *preview, s survey, o *Options, a *advice) *Options {
	if s.lastLine == nil || l.header == nil || !l.mayEndNotes(s.lastLine) {
		return o
	}
	file, _ := p.open()
	notes := l.findNotes(file, o)
	if !notes.isOpen() {
		return o
	}
	o = o.trial()
	o.LastLine = notes.lastRow
	total, hasTotal := l.findTotal(p, o)
	if hasTotal {
		o.LastLine = total.lastRow
	}
	a.explain("%s", notes.describe(o.LastLine))
	if hasTotal {
		a.explain("%v", total)
	}
	if notes.apartAfter == notes.lastRow {
		a.addFlag("--last-line", strconv.Itoa(o.LastLine))
	}
	return o
}

// mayEndNotes reports whether a line is anything but a whole row with several cells. Only then is it worth parsing the file twice.
func (l layout) mayEndNotes(line []byte) bool {
	cells, _, err := newCellReader(bytes.NewReader(line), &l, "").read()
	return err != nil || len(cells) < len(withoutEmptyEnd(l.header)) || filled(cells) < 2 || isDashed(cells)
}

// skipNotes reads the lines after Options.LastLine, of which cells is the first. It warns about a row among them, since
// the flag may be left over from a shorter file.
func (f *csvFile) skipNotes(cells []string, line int) {
	for err := error(nil); !errors.Is(err, io.EOF) && f.limit.N > 0; {
		isWhole := filled(cells) > 1 && len(cells) >= len(withoutEmptyEnd(f.header))
		if isWhole && !isDashed(cells) && !isTotal(cells[0]) {
			f.options.warnOnce(diag.RowSkipped, "line %d looks like a row, but --last-line %d leaves it out, like all later lines", line, f.options.LastLine)
			return
		}
		f.limit.N = rowBytesMax
		if cells, line, err = f.reader.read(); err != nil && line == 0 {
			return
		}
	}
}
