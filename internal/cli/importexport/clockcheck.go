package importexport

// This file finds the times that would stop an import midway although its flags fit: those at which the clocks changed,
// and those that may be spans of hours. A year of orders may have only one, so the check reads a whole file of CSV.

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
)

// A clockCheck has the first cell of each kind that needs a decision, with its error.
type clockCheck struct {
	format TimeFormat

	span, repeated, other string
}

func (c *clockCheck) add(cell string) {
	_, clock, _ := strings.Cut(cell, ":")
	if c.format.Zone == nil && !strings.Contains(clock, "-") { // spares most cells the parsing
		return
	}
	w, err := splitTime(cell)
	if errors.Is(err, errOffset) {
		c.note(&c.other, cell, notATime(cell, err))
	}
	if err != nil || (!w.hasOffset && c.format.Zone == nil) {
		return
	}
	day, dayErr := c.format.day(&w) // timeFlags reports that error
	_, err = c.format.moment(&w, day.Add(w.clock))
	switch {
	case errors.Is(err, errSpan):
		c.note(&c.span, cell, err)
	case err == nil || dayErr != nil:
	case errors.Is(err, errRepeated):
		c.note(&c.repeated, cell, err)
	default:
		c.note(&c.other, cell, err)
	}
}

func (c *clockCheck) note(first *string, cell string, err error) {
	if *first == "" {
		*first = fmt.Sprintf("%.40q %v", cell, err)
	}
}

func isNotISO(cell string) bool {
	var w writtenTime
	return !w.readISO(cell)
}

// newClockCheck returns a check for the format that the next attempt would have.
func newClockCheck(format TimeFormat, a *advice) *clockCheck {
	format.Order = cmp.Or(format.Order, a.values["--date-order"])
	return &clockCheck{format: format}
}

func (c *clockCheck) advise(a *advice) {
	for _, reason := range []string{c.span, c.repeated, c.other} {
		if reason != "" {
			a.explain("%s", reason)
		}
	}
}

// adviseClocks checks the cells of the given columns in a file.
func (f *csvFile) adviseClocks(file io.Reader, columns []int, a *advice) {
	check := newClockCheck(f.options.Times, a)
	limit := &io.LimitedReader{R: file, N: rowBytesMax}
	r := newCellReader(limit, &f.layout, f.options.Quoting)
	for err := r.skipTitles(); err == nil && limit.N > 0; { // the import reports either at its row
		limit.N = rowBytesMax
		var cells []string
		var line int
		cells, line, err = r.read()
		if last := f.options.LastLine; last != 0 && line > last {
			break
		}
		for _, i := range columns {
			if line > f.headerLine && i < len(cells) && cells[i] != f.options.Null {
				check.add(strings.TrimSpace(cells[i]))
			}
		}
	}
	check.advise(a)
}
