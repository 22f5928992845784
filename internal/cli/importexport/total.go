package importexport

// This file recognizes a spreadsheet's row of totals, which would double every sum if it were imported.

import (
	"fmt"
	"math"
	"slices"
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

// withEndAdvice adds advice to the error about a row that may be a total or a note. first is its first cell as written.
func (f *csvFile) withEndAdvice(err error, first string, cells []string) error {
	switch {
	case isTotal(first):
		return fmt.Errorf("%w; if this row is a total, delete it, or pass --last-line %d", err, f.line-1)
	case len(cells) < len(withoutEmptyEnd(f.header)):
		return fmt.Errorf("%w; if only notes follow from here, pass --last-line %d", err, f.line-1)
	}
	return err
}

var totalLabels = []string{"total", "total:", "totals", "grand total", "subtotal", "sum"}

func isTotal(cell string) bool {
	return slices.ContainsFunc(totalLabels, func(word string) bool { return strings.EqualFold(cell, word) })
}
