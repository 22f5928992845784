package importexport

import (
	"testing"

	"github.com/syncsh/syncsh/internal/diag"
)

// A row stops the import if it is both labelled as a total and the sum of the rows above, even after a resume.
func TestRowOfTotals(t *testing.T) {
	types := map[string]string{"n": typeAmount}
	const file = "a,n\nx,0.1\ny,0.2\n"
	const rows = `[{"a":"x","n":0.1}] [{"a":"y","n":0.2}] `
	const stop = `! line 4: this row has the total of column "n"; delete it, or pass --last-line 3 if the rows end here, or --ignore ambiguous-file`
	checkRows(t, []rowsCase{
		{file + "Total,0.3\n", Options{Types: types}, rows + stop},
		{file + "Total,0.3\n", Options{Types: types, From: 4}, stop},
		{file + "Total,0.3\n", Options{Types: types, Ignore: []diag.Code{diag.AmbiguousFile}}, rows + `[{"a":"Total","n":0.3}]`},
		{file + "Total,7\n", Options{Types: types}, rows + `[{"a":"Total","n":7}]`},
		{file + "z,0.3\nTotal,\n", Options{Types: types, KeepsSparse: true}, rows + `[{"a":"z","n":0.3}] [{"a":"Total"}]`},
	})
}
