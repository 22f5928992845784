package importexport

// A doubt is a sign that a row would not be stored as it was meant. It stops the import before that row, unless --ignore
// names its code.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/jsonvalue"
)

// doubt notes a doubt about the current row, or about the file. Of each kind it keeps only the first.
func (o *Options) doubt(code diag.Code, format string, args ...any) {
	if o.warned[format] || o.skipping || slices.Contains(o.Ignore, code) {
		return
	}
	o.warned[format] = true
	o.doubts = append(o.doubts, fmt.Sprintf(format, args...)+fmt.Sprintf("; --ignore %s accepts that", code))
}

// takeDoubts returns the doubts since its last call as an error, or nil if there are none.
func (o *Options) takeDoubts() error {
	if o.doubts == nil {
		return nil
	}
	err := errors.New(strings.Join(o.doubts, "; "))
	o.doubts = nil
	return err
}

// adviseDoubts adds the doubts that would stop the next attempt at an import that is refused.
func (f *csvFile) adviseDoubts(text []byte, a *advice) {
	o := f.options.trial()
	o.Null = cmp.Or(a.values["--null"], o.Null)
	o.Quoting = cmp.Or(a.values["--quoting"], o.Quoting)
	trial := newCSVFile(bytes.NewReader(text), f.layout, o)
	trial.columns = f.columns
	for err := trial.reader.skipTitles(); err == nil; {
		var cells []string
		if cells, err = trial.read(); err != nil || trial.skips(cells) {
			continue
		}
		trial.doubtQuoting(cells)
		_ = trial.decode(cells) // adviseApostrophes names its error
		if trial.checkCells(cells) == nil {
			trial.doubtCells(cells)
		}
		if doubts := o.takeDoubts(); doubts != nil {
			a.explain("in line %d, %v", trial.line, doubts)
		}
	}
}

// doubtQuoting finds quotes and backslashes that can be read in two ways, unless a flag has chosen one.
func (f *csvFile) doubtQuoting(cells []string) {
	o := f.options
	if o.Quoting != "" {
		return
	}
	unquotedTabs := f.delimiter == '\t' && f.reader.quoting != QuotingCSV
	for _, cell := range cells {
		switch {
		case cell == o.Null:
		case mayBeEscaped(cell, unquotedTabs):
			shown, _, _ := strings.Cut(cell, "\n")
			o.doubt(diag.AmbiguousFile, "the backslashes in %.40s would be imported as text; "+
				"if a database added them, pass --quoting backslash, or --quoting csv-backslash if cells are in quotes; otherwise --quoting %s",
				shown, cmp.Or(f.reader.quoting, QuotingNone))
		case cell == backslashNull && o.Null == "":
			o.doubt(diag.AmbiguousFile, `\N would be imported as text; pass --null '\N' if it stands for a missing value, otherwise --quoting csv`)
		case f.mayBeUnquoted() && strings.Contains(cell, "\n") && f.mayBeSeveralRows(cells):
			o.doubt(diag.AmbiguousFile, "quotes would join lines %d to %d into one row; if the quotes are part of the text, pass --quoting none, otherwise --quoting csv", f.line, f.line+lineBreaks(cells))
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

// doubtCells finds shifted cells and repeated keys in a row that fits the header.
func (f *csvFile) doubtCells(cells []string) {
	// The surplus cells are empty. An unquoted delimiter causes that if the last column is empty, but
	// so does a program that ends every row with a delimiter.
	if len(cells) > len(f.header) && len(f.header) > 1 && f.fitting > 1 {
		f.options.doubt(diag.RowAltered, "the row has %d cells, but the header has %d; an unquoted %q would shift the cells after it",
			len(cells), len(f.header), f.delimiter)
	}
	for i := range f.columns {
		if c := &f.columns[i]; c.typ == typeJSON && !c.omitted && strings.Count(cells[c.index], ":") > 1 {
			d, _ := jsonvalue.ParseDocument([]byte(strings.TrimSpace(cells[c.index]))) // appendCell reports any error
			f.options.checkRepeatedKey(d)
		}
	}
}
