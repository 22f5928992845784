package importexport

import (
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// This file recognizes where another CSV file was appended to the first.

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

// repeatsHeader reports whether cells repeat the header, as in concatenated files. A single cell
// does not count, because it may be a value that equals the name of its column.
func (f *csvFile) repeatsHeader(cells []string) bool {
	return len(cells) > 1 && slices.EqualFunc(withoutEmptyEnd(cells), withoutEmptyEnd(f.written), func(cell, name string) bool { return columnName(cell) == name })
}

// trackHeaders updates f.reordered. It also sees the records that a resumed import skips, because
// resuming below such a header would put the cells in the wrong columns all the same.
func (f *csvFile) trackHeaders(cells []string) {
	o := f.options
	if o.HeaderLine == 1 { // with no titles to skip, the flag says that a reordered header is data
		return
	}
	switch {
	case f.reordered != 0 && f.repeatsHeader(cells):
		f.reordered = 0
	case !f.reordersHeader(cells):
	case !f.mayBeData(cells):
		f.reordered = f.line
	case o.HeaderLine == 0 && f.line >= f.from:
		o.doubt(diag.AmbiguousFile, "the row has the header's names in another order, and would be imported as a row; if it starts another file, import the files separately; otherwise pass --header-line %d",
			f.headerLine)
	}
}

func (f *csvFile) reorderedError() error {
	const advice = "import the files separately, or pass --header-line 1 if only the first line is a header"
	return &RowError{f.reordered, fmt.Errorf("this row repeats the header in line %d in another order; %s", f.headerLine, advice)}
}

// reordersHeader reports whether cells have the header's names in another order.
func (f *csvFile) reordersHeader(cells []string) bool {
	if len(cells) < 2 || f.headerless {
		return false
	}
	var names []string
	for _, cell := range withoutEmptyEnd(cells) {
		name, ok := f.nameInHeader(cell)
		if !ok {
			return false
		}
		names = append(names, name)
	}
	header := withoutEmptyEnd(f.written)
	if slices.Equal(names, header) {
		return false
	}
	slices.Sort(names)
	return slices.Equal(names, slices.Sorted(slices.Values(header)))
}

// nameInHeader returns the header's spelling of the name in a cell, which may differ in case.
func (f *csvFile) nameInHeader(cell string) (name string, ok bool) {
	name = columnName(cell)
	if slices.Contains(f.written, name) {
		return name, true
	}
	for _, other := range f.written {
		if strings.EqualFold(other, name) {
			return other, true
		}
	}
	return "", false
}

// languageCode matches names such as de and pt-BR, which tables of translations also have as values.
var languageCode = lazyregexp.New(`^[A-Za-z]{2}([-_][A-Z][A-Za-z]{1,3})?$`)

// mayBeData reports whether cells that reorder the header could well be a row, as de,en is below
// en,de. Something must speak for it: the names are language codes, or another row has one of
// its cells too. And nothing may speak against it: a name in its own column, or in a column of numbers or dates.
func (f *csvFile) mayBeData(cells []string) bool {
	allCodes, namesAreValues := true, false
	for i, name := range withoutEmptyEnd(f.written) {
		values := f.sampleValues(i)
		numbersOrDates := len(values) > 0 && !slices.ContainsFunc(values, isWord)
		if numbersOrDates || strings.EqualFold(columnName(cells[i]), name) {
			return false
		}
		allCodes = allCodes && languageCode.MatchString(name)
		namesAreValues = namesAreValues || slices.Contains(values, columnName(cells[i]))
	}
	return allCodes || namesAreValues
}

func isWord(cell string) bool { return !dataCell.MatchString(cell) }

// sampleValues returns the filled cells of a column in those rows of the sample that can't be headers.
func (f *csvFile) sampleValues(column int) (values []string) {
	for _, r := range f.below {
		if column >= len(r.cells) || f.repeatsHeader(r.cells) || f.reordersHeader(r.cells) {
			continue
		}
		if value := strings.TrimSpace(r.cells[column]); value != "" {
			values = append(values, value)
		}
	}
	return values
}

// withoutEmptyEnd removes the empty cells at the end of a row, whose number varies between files.
func withoutEmptyEnd(cells []string) []string {
	for len(cells) > 1 && strings.TrimSpace(cells[len(cells)-1]) == "" {
		cells = cells[:len(cells)-1]
	}
	return cells
}
