package sqlquery

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	_ "github.com/syncsh/syncsh/internal/test/uncached"
)

// On random rows with missing fields and on empty tables, a query has the result of Python's sqlite3, which knows
// the columns. It may be refused only for a field that no row has, or one that needs the name of its empty table,
// or for comparing numbers with text.
func TestAgreesWithPython(t *testing.T) {
	effort.Integration(t)
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	f := newFixture(t, "club", "")
	out, err := exec.Command("python3", "testdata/oracle.py", fmt.Sprint(effort.Pick(0, 50, 1000))).Output()
	f.must(err)
	var trials []struct {
		Lua     string
		Absent  []string
		Mixed   []string
		Results map[string][]string
	}
	f.must(json.Unmarshal(out, &trials))
	agreed, refused := 0, 0
	for seed, trial := range trials {
		f.exec(trial.Lua)
		for text, want := range trial.Results {
			got := f.ask(text)
			failed := strings.HasPrefix(got, "! ")
			slices.Sort(f.rows)
			blames := func(field string) bool { return strings.Contains(got, "column") && strings.Contains(got, field) }
			switch {
			case failed && slices.ContainsFunc(trial.Absent, blames), strings.Contains(got, "which is empty"):
				refused++
			case strings.Contains(got, "can't compare") && slices.Contains(trial.Mixed, text):
				refused++
			case !failed && slices.Equal(f.rows, want):
				agreed++
			default:
				t.Fatalf("trial %d: %s\n got %s\nwant %q\n%s", seed, text, got, want, trial.Lua)
			}
		}
	}
	t.Logf("%d results agree, and %d queries are refused", agreed, refused)
	if refused == 0 || agreed < refused {
		t.Error("want some refusals, and more results than refusals")
	}
}
