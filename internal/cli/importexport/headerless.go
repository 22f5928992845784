package importexport

// sqlite3 and psql write no header by default. Taking the first row for one would lose it, and would name the fields
// of all others after its cells. This file refuses a header that looks like data, unless --header-line names it.
// --columns reads such a file.

import (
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
