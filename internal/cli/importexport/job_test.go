package importexport

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/diag"
)

// A resumed import says how many rows it skipped without comparing them, even if refusals don't matter.
func TestImportNotesUncomparedRows(t *testing.T) {
	var o Job
	notes := ""
	o.Warn = func(d diag.Diagnostic) { notes += d.Text }
	l := &Loader{OnRefusal: RefusalIgnore, Applied: 9, Earlier: 5}
	if err := o.report(t.Context(), l, "rows.jsonl", nil); err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(notes, "5 rows that the earlier import applied could not be compared") || strings.Contains(notes, "refusals") {
		t.Errorf("notes: %q", notes)
	}
}
