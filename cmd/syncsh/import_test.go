package main

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/importexport"
	"github.com/syncsh/syncsh/internal/diag"
)

// A resumed import says how many rows it skipped without comparing them, even if refusals don't matter.
func TestImportNotesUncomparedRows(t *testing.T) {
	var o importFlags
	notes := ""
	o.Warn = func(d diag.Diagnostic) { notes += d.Text }
	l := &importexport.Loader{OnRefusal: importexport.RefusalIgnore, Applied: 9, Earlier: 5}
	if err := reportImport(t.Context(), l, &clientFlags{}, &o, "rows.jsonl", nil); err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(notes, "5 rows that the earlier import applied could not be compared") || strings.Contains(notes, "refusals") {
		t.Errorf("notes: %q", notes)
	}
}
