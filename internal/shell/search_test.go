package shell

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/records"
)

func TestTableFiltersAndSorts(t *testing.T) {
	s, table := quakesSession(t, nil)
	const mixed = `{{n = 2}, {m = 0}, {n = "a"}, {n = 1}} n`
	for argument, want := range map[string]string{
		`quakes.all at[1] | where properties.mag > 2.98 | sort at[1] desc`:  "KEY   at[1]\nq300    300\nq299    299\n(2 rows)",
		`table.range(quakes.all, {from = "q299"}) at[1] | sort at[2]`:       "KEY   at[1]\nq300    300\nq299    299\n(2 rows)",
		`quakes:page(3) at[1] | sort KEY desc | where at[1] < 103 -- | why`: "KEY   at[1]\nq102    102\nq101    101\n(2 rows)",
		`{"a|b", "c"} | where VALUE == "a|b"`:                               "KEY  VALUE\n  1  a|b\n(1 row)",
		`{{5, 9}, {7, 8}} | where KEY < 3 | sort VALUE[2]`:                  "KEY  1  2\n  2  7  8\n  1  5  9\n(2 rows)",
		`{{"a", {n = 1}}, {"b", {n = 2}}} | where n > 1`:                    "KEY  n\nb    2\n(1 row)",
		`{{"a", 1}, {"b", 2}} * | where VALUE > 1`:                          "KEY  VALUE\nb        2\n(1 row)",
		`{{desc = 2}, {desc = 1}} | sort desc`:                              "KEY  desc\n  2     1\n  1     2\n(2 rows)",
		`{{where = 1, n = 2}} where n`:                                      "KEY  where  n\n  1      1  2\n(1 row)",
		mixed + ` | sort n desc`:                                            "KEY  n\n  3  a\n  1  2\n  4  1\n  2\n(4 rows)",
		mixed + ` | where n > 1`:                                            "KEY  n\n  1  2\n(1 row)\nleft out 2 rows for which the expression failed, first at key 2: attempt to compare number with nil (field 'n')",
		mixed + ` | where o == 1`:                                           "(0 rows)\nno row has the field o",
		mixed + ` | sort "a b"`:                                             `a constant gives no order; sort by VALUE["a b"]`,
		mixed + ` | where n | where m`:                                      records.ErrTableClause.Text,
		mixed + ` | first 5`:                                                records.ErrTableClause.Text,
	} {
		if got := table(argument); got != want {
			t.Errorf("%s:\ngot\n%s\nwant\n%s", argument, got, want)
		}
	}
	s.JSON.Store(true)
	if got, want := table(`{a = {n = 1}, b = {n = 2}} | sort n desc`), `[["b",{"n":2}],["a",{"n":1}]]`; got != want {
		t.Errorf("JSON: got %s, want %s", got, want)
	}
}

// At a terminal, .table searches all pages of a table, but keeps only the rows that it shows.
func TestTableSearchesALargeTable(t *testing.T) {
	s, _, input := inventorySession(t, &luatext.Pretty{Width: func() int { return 60 }})
	if err := s.Table(t.Context(), "input", 1, `inv.rows who | where KEY % 10 == 0 | sort KEY desc`); err != nil {
		t.Fatal(err)
	}
	if got := input(""); !strings.Contains(got, "who\n3000  w3000\n2990") || !strings.HasSuffix(got, "(50 of 300 rows; .page shows more)") {
		t.Errorf("got\n%s\nwant the last 50 of 300 matches", got)
	}
	if all, err := s.Results(t.Context()); err != nil || !strings.HasSuffix(all, "w10\n(300 rows)\n") {
		t.Errorf(".all: got the error %v and\n%s\nwant all matches", err, all)
	}
}

func TestTableCompletesColumns(t *testing.T) {
	s, _ := quakesSession(t, nil)
	if err := s.Input(t.Context(), "input", 1, "rows = {{a = quakes.all.q101.at}, {b = 1}}"); err != nil {
		t.Fatal(err)
	}
	for argument, want := range map[string]string{
		`quakes.all `:                        ": at properties",
		`quakes.all at, pro`:                 "pro: at properties",
		`quakes.all | where properties.m`:    "m: mag",
		`quakes.all at | where at | sort pr`: "pr: at properties",
		`quakes.all | w`:                     "w: where  count sort  limit ",
		`quakes.all | where KEY == "q`:       ": ",
		`rows `:                              ": a b",
		`quakes.a`:                           "a: all async",
	} {
		word, names := Completer{Session: s, Cluster: s.conf.Cluster}.TableCandidates(argument)
		if got := word + ": " + strings.Join(names, " "); got != want {
			t.Errorf("%s: got %q, want %q", argument, got, want)
		}
	}
}
