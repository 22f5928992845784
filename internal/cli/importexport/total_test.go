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

// The advice leaves out the totals, so that the second attempt neither stops nor warns.
func TestAdviceLeavesOutTheTotals(t *testing.T) {
	const rows = `[{"a":"x","n":1200.5}] [{"a":"y","n":2}]`
	const plain = "a,n\nx,1200.5\ny,2\n"
	for file, flags := range map[string]string{
		plain + "Total,1202.5\n\nSource\n":                          "--last-line 3 --type 'n=number'",
		plain + ",\nSubtotal,1202.5\nTotal,1300\nSource\n":          "--last-line 3 --type 'n=number'",
		plain + "Total,1202.5\n":                                    "--type 'n=number' --last-line 3",
		"a;n\nx;1.200,50 €\ny;2,00 €\nSum;1.202,50 €\n;\nSource;\n": "--last-line 3 --type 'n=amount' --decimal ,",
	} {
		o := Options{Warn: func(d diag.Diagnostic) { t.Errorf("%q: got the warning %s", file, d.Text) }}
		if got := followAdvice(t, file, o, flags); got != rows {
			t.Errorf("%q: got %s, want %s", file, got, rows)
		}
	}
	// A row is kept if it lacks the sum, if rows follow it, or if the user has said that it is data.
	followAdvice(t, plain+"Total,7\n\nSource\n", Options{}, "--last-line 4 --type 'n=number'")
	followAdvice(t, plain+"Total,1202.5\nz,3\n\nSource\n", Options{}, "--last-line 5 --type 'n=number'")
	followAdvice(t, plain+"Total,1202.5\n\nSource\n", Options{Ignore: []diag.Code{diag.AmbiguousFile}}, "--last-line 4 --type 'n=number'")
}
