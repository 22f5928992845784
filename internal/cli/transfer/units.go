package transfer

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// measurement matches a cell that holds a number, a date or a time.
	measurement = regexp.MustCompile(`^[-+−]?[.,]?\d[-+\d.,:/ TZeE]*$`)
	// unit matches short text without a number of its own, such as kg, m/s2 or yyyy-mm-dd.
	unit = regexp.MustCompile(`^(\D{1,24}|\D*\pL\^?-?\d[)\]]?)$`)
	// noUnit matches what a row of units has below a text column.
	noUnit = regexp.MustCompile(`(?i)^([-=–]*|\[.*\]|\(.*\)|units?:?)$`)
	// missingValue matches the usual ways to write that a number is unknown.
	missingValue = regexp.MustCompile(`(?i)^(#?n/?a|[-+]?(nan|inf|infinity)|null|nil|none|unknown|\\N|[?.])$`)
)

// measurementsMin is how many numbers a column needs to count as numeric.
const measurementsMin = 2

// startsWithUnits reports whether the first of the rows below a header holds units instead of
// data. Such a row has a unit above at least one numeric column, and no value in any column.
func startsWithUnits(rows []record) bool {
	if len(rows) == 0 || len(rows[0].cells) < 2 {
		return false
	}
	found := false
	for i, cell := range rows[0].cells {
		cell = strings.TrimSpace(cell)
		switch {
		case cell == "":
		case isNumeric(rows[1:], i) && unit.MatchString(cell) && !missingValue.MatchString(cell):
			found = true
		case !noUnit.MatchString(cell):
			return false
		}
	}
	return found
}

// isNumeric reports whether a column has only numbers, apart from missing values.
func isNumeric(rows []record, column int) bool {
	var cells []string
	for _, r := range rows {
		if column >= len(r.cells) {
			continue
		}
		if cell := strings.TrimSpace(r.cells[column]); cell != "" && !missingValue.MatchString(cell) {
			cells = append(cells, cell)
		}
	}
	return len(cells) >= measurementsMin && !slices.ContainsFunc(cells, func(cell string) bool { return !measurement.MatchString(cell) })
}
