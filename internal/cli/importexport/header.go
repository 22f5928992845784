package importexport

// This file checks that the sample of a CSV file fits its header, and gives each column a name of its own.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// checkHeader fails if the sample doesn't fit its header. But if it fits another line, checkHeader advises that one,
// and returns options that have it.
func checkHeader(sample []byte, o *Options, a *advice) (*Options, error) {
	trial := o.trial()
	l, unclear := findLayout(sample, trial)
	if l.header == nil || slices.ContainsFunc(l.header, o.isBinary) { // the caller's findLayout reports it
		return o, nil
	}
	misfit := l.misfit(sample, o)
	// Decimal commas can split the rows of a file with semicolons evenly, which turns its header into a title.
	mayBeARow := len(l.titles) > 0 && slices.ContainsFunc(l.written, isValue)
	if misfit == nil && !mayBeARow {
		return o, nil
	}
	if other, ok := l.otherHeader(sample, o); ok && !l.mayOwnRows(other) {
		a.explain("the rows don't fit line %d as a header; check that it is line %d, %.20q, and that the lines above it are not data; "+
			"if line %[1]d only lacks a heading, name that column with --rename instead",
			l.headerLine, other.headerLine, other.header[:min(len(other.header), examplesMax)])
		a.addFlag("--header-line", strconv.Itoa(other.headerLine))
		trial.HeaderLine = other.headerLine
		return trial, nil
	}
	if misfit == nil {
		return o, nil
	}
	if a.reasons == nil { // which would say so
		misfit = fmt.Errorf("%w; nothing was imported", misfit)
	}
	return nil, cmp.Or(unclear, misfit)
}

// misfit returns the error for the first row of the sample that can't be split into the header's columns.
func (l layout) misfit(sample []byte, o *Options) error {
	o = o.trial()
	if notes := l.findNotes(bytes.NewReader(sample), o); notes.isOpen() {
		o.LastLine = notes.lastRow
	}
	f := newCSVFile(bytes.NewReader(sample), l, o)
	if f.reader.skipTitles() != nil {
		return nil
	}
	for {
		bad := f.checkNextShape()
		switch {
		case bad == nil:
			continue
		case errors.Is(bad, io.EOF):
			return nil
		}
		if _, err := f.read(); errors.Is(err, io.EOF) && len(sample) == sampleBytes { // the sample ends inside that row
			return nil
		}
		if row, ok := errors.AsType[*RowError](bad); ok { // unwrapped, since there is nothing to resume
			return fmt.Errorf("line %d: %w", row.Line, row.Err)
		}
		return bad
	}
}

// checkNextShape reads a record, and checks its cells but not their values.
func (f *csvFile) checkNextShape() error {
	cells, err := f.read()
	if err != nil || f.skips(cells) {
		return err
	}
	first := cells[0]
	_ = f.decode(cells) // its error concerns a value
	if filled(cells) == 0 {
		return nil
	}
	if err := f.checkShape(cells); err != nil {
		return &RowError{f.line, f.withEndAdvice(err, first, cells)}
	}
	return nil
}

// otherHeader returns a layout whose header is in another line than l's, and which the rest of the sample fits.
func (l layout) otherHeader(sample []byte, o *Options) (other layout, ok bool) {
	if o.HeaderLine != 0 || l.headerless {
		return other, false
	}
	candidates := delimiters // the lines above the header may have suggested the wrong one
	if o.Delimiter != 0 {
		candidates = string(o.Delimiter)
	}
	trial := o.trial()
	for _, delimiter := range candidates {
		split := layout{delimiter: delimiter}
		trial.HeaderLine = widestLine(split.records(sample, 1, sampleBytes, o))
		if trial.HeaderLine == 0 || trial.HeaderLine == l.headerLine {
			continue
		}
		other, err := findLayout(sample, trial)
		if err == nil && len(other.header) > 1 && other.misfit(sample, trial) == nil {
			return other, true
		}
	}
	return other, false
}

// mayOwnRows reports whether other's header may as well be the first row below l's, which then lacks some headings.
// Advice for the other header would lose that row. It is no row if a word in it stands above values.
func (l layout) mayOwnRows(other layout) bool {
	if other.delimiter != l.delimiter || other.headerLine != l.headerLine+1 || filled(l.header) < 2 {
		return false
	}
	return !slices.ContainsFunc(other.below, func(r record) bool { return slices.ContainsFunc(r.cells, isValue) })
}

// widestLine returns the line of the first record with the most cells, or 0 if that can't be a header. Comments don't count.
func widestLine(records []record) int {
	width := func(i int) int { return len(withoutEmptyEnd(records[i].cells)) }
	widest := -1
	seen := 0
	above := 0
	for i, r := range records {
		if strings.HasPrefix(r.cells[0], "#") {
			continue
		}
		if widest < 0 || width(i) > width(widest) {
			widest = i
			above = seen
		}
		seen++
	}
	switch {
	case widest < 0:
		return 0
	case widest > 0 && width(widest-1) == width(widest): // the comment before it is the header
		return 0
	case len(records)-widest-1 <= above, slices.ContainsFunc(records[widest].cells, isValue): // it is a row with a stray delimiter
		return 0
	}
	return records[widest].line
}

func isValue(cell string) bool { return looksLikeData(columnName(cell), nil) }

// rename applies Options.Renames to the header, and advises a name for each heading that repeats another.
func (l *layout) rename(o *Options, a *advice) error {
	for _, position := range slices.Sorted(maps.Keys(o.Renames)) {
		if position > len(l.header) {
			return fmt.Errorf("--rename: neither the header in line %d nor the rows below it have a column %d", l.headerLine, position)
		}
		l.header[position-1] = o.Renames[position]
	}
	taken := map[string]bool{}
	for _, name := range l.header {
		taken[name] = true
	}
	var repeated []string
	suffixes := map[string]int{} // the last one for each heading so far
	for i, name := range l.header {
		suffixes[name]++
		if name == "" || suffixes[name] == 1 {
			continue
		}
		if suffixes[name] == 2 {
			repeated = append(repeated, name)
		}
		for taken[fmt.Sprint(name, "_", suffixes[name])] {
			suffixes[name]++
		}
		l.header[i] = fmt.Sprint(name, "_", suffixes[name])
		taken[l.header[i]] = true
		a.addFlag("--rename", fmt.Sprint(i+1, "=", l.header[i]))
	}
	if repeated != nil {
		a.explain("the header in line %d repeats %.40q; check the new names", l.headerLine, repeated[:min(len(repeated), examplesMax)])
	}
	return nil
}
