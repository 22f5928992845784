package importexport

// sqlite3 and psql write no header by default. Taking the first row for one would lose it, and would name the fields
// of all others after its cells. This file refuses a header that looks like data, unless --header-line names it.
// --columns reads such a file.

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

var (
	// dataCell matches a number, amount, date, time, boolean, UUID, email address or URL.
	dataCell = lazyregexp.New(`^([-+]?\p{Sc}? ?\.?\d[-\d.,:/ TZ+]*([eE][-+]?\d+|%|\p{Sc})?|(?i:true|false)|[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}|\S+@\S+\.\w+|\w+://\S+)$`)
	// period matches a year or a month, which name the columns of a pivot table.
	period = lazyregexp.New(`^(19|20)\d\d(-\d\d)?$`)
)

// checkHeaderIsNotData accepts any header that a flag or an annotation confirms. Its error lists the flags that
// the file would need with that header, but doesn't advise them, since they would confirm it.
func (f *csvFile) checkHeaderIsNotData(flags []string) error {
	isConfirmed := func(c column) bool { return c.named && f.options.Renames[c.index+1] == "" }
	if f.headerless || f.options.HeaderLine != 0 || slices.ContainsFunc(f.columns, isConfirmed) {
		return nil
	}
	// Appended files repeat the header, in any order.
	isNoHeading := func(cell string) bool { return columnName(cell) != "" && !slices.Contains(f.written, columnName(cell)) }
	rows := slices.DeleteFunc(slices.Clone(f.below), func(r record) bool { return !slices.ContainsFunc(r.cells, isNoHeading) })
	for i, name := range f.written {
		var cells []string
		for _, r := range rows {
			if i < len(r.cells) && columnName(r.cells[i]) != "" {
				cells = append(cells, columnName(r.cells[i]))
			}
		}
		if looksLikeData(name, cells) {
			needed := append([]string{fmt.Sprint("--header-line ", f.headerLine)}, flags...)
			return fmt.Errorf("nothing was imported, because %.40q in line %d looks like data, not like the name of a column; "+
				"%s, or pass %s if that line is the header", name, f.headerLine, f.headerlessAdvice(), strings.Join(needed, " "))
		}
	}
	return nil
}

const columnsAdvice = "if the file has no header, name its columns with --columns, as in --columns id,name"

// headerlessAdvice says how to name the columns if l's header is a row. A header with only one heading looks like a title.
func (l *layout) headerlessAdvice() string {
	if len(l.titles) == 0 {
		return columnsAdvice
	}
	return fmt.Sprintf("if line %d is the header, pass --header-line %[1]d and name its other columns with --rename, as in --rename 2=NAME; %s",
		l.titles[len(l.titles)-1].line, columnsAdvice)
}

// looksLikeData reports whether a heading has the form of a value, or is among the cells below it.
// A year or a month is a value only above others.
func looksLikeData(heading string, cells []string) bool {
	if period.MatchString(heading) {
		return len(cells) > 0 && !slices.ContainsFunc(cells, func(cell string) bool { return !period.MatchString(cell) })
	}
	return dataCell.MatchString(heading) || slices.Contains(cells, heading)
}

// takeColumns names the columns of a file without a header, whose rows begin at firstLine.
func (l *layout) takeColumns(sample []byte, firstLine int, o *Options) {
	*l = layout{delimiter: l.delimiter, headerLine: firstLine - 1, headerless: true, written: o.Columns, header: o.Columns}
	l.padded = l.delimiter != '\t' && l.hasPaddedRows(sample, o)
	l.below = l.records(sample, firstLine, sampleRecords, o)
	l.countFitting()
}

// hasPaddedRows reports whether a space follows each delimiter in the first rows, except before an empty or quoted cell.
func (l *layout) hasPaddedRows(sample []byte, o *Options) (found bool) {
	r := newCellReader(bytes.NewReader(sample), l, cmp.Or(o.Quoting, QuotingCSV))
	r.lenient = true
	for range sampleRecords {
		cells, _, _ := r.read() // a malformed row shows nothing
		for i := 1; i < len(cells); i++ {
			switch {
			case cells[i] == "" || r.inQuotes(i):
			case cells[i][0] == ' ':
				found = true
			case !strings.Contains(cells[i], `"`): // it may be the end of a padded cell in quotes
				return false
			}
		}
	}
	return found
}

// checkFirstRow rejects a file without a header that is in UTF-16 without a mark, or may begin with a title. Like a note,
// a title has only its first cell, and is either set apart or unlike the rows.
func (l *layout) checkFirstRow(o *Options) error {
	if len(l.below) == 0 {
		return nil
	}
	first := l.below[0]
	if len(matching(first.cells, func(cell string) bool { return strings.Contains(cell, "\x00") })) == len(first.cells) {
		return fmt.Errorf("line %d %w", first.line, o.encodingError())
	}
	isSparse := func(r record) bool { return isBlank(r.cells[1:]) }
	full := slices.IndexFunc(l.below, func(r record) bool { return !isSparse(r) })
	if full <= 0 || len(l.header) < 2 || o.From != 0 || o.KeepsSparse {
		return nil
	}
	isShort := len(first.cells) < len(l.header)
	isApart := isShort || l.below[full].line > l.below[full-1].line+1
	if !isApart && (o.NullIsEmpty || slices.ContainsFunc(l.below[full:], isSparse)) {
		return nil
	}
	remedy := "pass --keep-sparse"
	if isShort {
		remedy = "add its other cells"
	}
	return fmt.Errorf("line %d, %.40q, may be a title; if it is a row, %s; otherwise --resume %d starts below the titles",
		first.line, first.cells[0], remedy, l.below[full].line)
}
