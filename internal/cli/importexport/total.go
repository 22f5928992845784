package importexport

// This file recognizes a spreadsheet's row of totals, which would double every sum if it were imported.

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/internal/diag"
)

// A tally has the numbers of a column so far.
type tally struct {
	count       int
	above, last float64 // the sum of all but the last, and the last
}

func (t *tally) add(n float64) {
	t.count++
	t.above += t.last
	t.last = n
}

// endsInTotal reports whether the last number is the sum of several others, but for the rounding of that sum.
func (t *tally) endsInTotal() bool {
	return t.count > 2 && t.last != 0 && math.Abs(t.above-t.last) <= 1e-9*math.Abs(t.last)
}

// checkTotal rejects a row that is labelled as a total, and has the sum of the rows above in some column.
func (f *csvFile) checkTotal(cells []string) error {
	if !isTotal(cells[0]) || slices.Contains(f.options.Ignore, diag.AmbiguousFile) {
		return nil
	}
	for i := range f.columns {
		if c := &f.columns[i]; !f.omits(c, cells) && c.tally.endsInTotal() {
			return fmt.Errorf("this row has the total of %v; delete it, or pass --last-line %d if the rows end here, or --ignore %s if it is data", c, f.line-1, diag.AmbiguousFile)
		}
	}
	return nil
}

// A totalRow is a row of totals at the end of a file.
type totalRow struct {
	line    int
	lastRow int // the last line of the rows above it
	column  string
}

func (t totalRow) String() string {
	return fmt.Sprintf("line %d has the total of column %q; if it is data, pass --ignore %s, otherwise --last-line %d leaves it out", t.line, t.column, diag.AmbiguousFile, t.lastRow)
}

// findTotal returns the first of the final rows that checkTotal would reject. The columns have no types yet, so it
// adds up each of them with both decimal separators.
func (l layout) findTotal(p *preview, o *Options) (total totalRow, found bool) {
	file, _ := p.open()
	f := newCSVFile(file, l, o.trial())
	if slices.Contains(o.Ignore, diag.AmbiguousFile) || f.reader.skipTitles() != nil {
		return total, false
	}
	var sums []column
	for i, name := range l.header {
		sums = append(sums, column{index: i, name: name, decimal: ".", grouped: true}, column{index: i, name: name, decimal: ",", grouped: true})
	}
	for lastRow := 0; ; {
		cells, err := f.read()
		if err != nil {
			return total, found && errors.Is(err, io.EOF)
		}
		if isBlank(cells) {
			continue
		}
		found = found && isTotal(cells[0])
		for i := range sums {
			if c := &sums[i]; c.addUp(cells) && !found && isTotal(cells[0]) && c.tally.endsInTotal() {
				total = totalRow{line: f.line, lastRow: lastRow, column: c.name}
				found = true
			}
		}
		lastRow = f.line + lineBreaks(cells)
	}
}

// addUp adds the column's cell to its tally, and reports whether that cell is a number or an amount.
func (c *column) addUp(cells []string) bool {
	if c.index >= len(cells) || !strings.ContainsAny(cells[c.index], digits) {
		return false
	}
	text := strings.TrimSpace(cells[c.index])
	n, err := c.parseNumber(text)
	if err != nil {
		a, ok := splitAmount(text)
		if n, err = c.parseNumber(a.number); !ok || err != nil {
			return false
		}
	}
	c.tally.add(n)
	return true
}

// adviseTotal advises --last-line if the input ends with a row of totals, which would stop the next attempt.
func (l layout) adviseTotal(p *preview, s survey, o *Options, a *advice) {
	cells, _, err := newCellReader(bytes.NewReader(s.lastLine), &l, "").read()
	if err != nil || !isTotal(cells[0]) || o.LastLine != 0 {
		return
	}
	if total, found := l.findTotal(p, o); found {
		a.explain("%v", total)
		a.addFlag("--last-line", strconv.Itoa(total.lastRow))
	}
}

// withEndAdvice adds advice to the error about a row that may be a total or a note. first is its first cell as written.
func (f *csvFile) withEndAdvice(err error, first string, cells []string) error {
	switch {
	case isTotal(first):
		return fmt.Errorf("%w; if this row is a total, delete it, or pass --last-line %d", err, f.line-1)
	case len(cells) < len(withoutEmptyEnd(f.header)) && f.line > 1:
		return fmt.Errorf("%w; if only notes follow from here, pass --last-line %d", err, f.line-1)
	}
	return err
}

var totalLabels = []string{"total", "total:", "totals", "grand total", "subtotal", "sum"}

func isTotal(cell string) bool {
	return slices.ContainsFunc(totalLabels, func(word string) bool { return strings.EqualFold(cell, word) })
}
