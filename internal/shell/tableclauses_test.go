package shell

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/records"
)

const filmsInput = `local least = 2 genre = "Drama" wanted = {b = true} films = {
	{t = "a", n = 1, ["Major Genre"] = "Drama"}, {t = "b", n = 2, ["Major Genre"] = "Comedy"},
	{t = "c", n = 2, ["Major Genre"] = "Drama"}, {t = "$d", n = 3}}`

func TestTableClauses(t *testing.T) {
	s, table := quakesSession(t, nil)
	if err := s.Input(t.Context(), "input", 1, filmsInput); err != nil {
		t.Fatal(err)
	}
	const quoted = `the filter can't compare the text "Major Genre" with a constant; for that field, write VALUE["Major Genre"]`
	for argument, want := range map[string]string{
		`quakes.all | count`:                                     "200",
		`films | where n > 9 | count`:                            "0",
		`films t | count by n`:                                   "n count|2 2|1 1|3 1|(3 rows)",
		`films | count by VALUE["Major Genre"]`:                  `VALUE["Major Genre"] count|Drama 2|Comedy 1|1|(3 rows)`,
		`films | count by n | sort n desc | limit 2`:             "n count|3 1|2 2|(2 rows)",
		`films | count by {n > 1} | sort count`:                  "{n > 1} count|{false} 1|{true} 3|(2 rows)",
		`films | count by m`:                                     "m count|4|(1 row)|no row has the field m",
		`films | count by n | sort t`:                            "these groups can be sorted only by count or by n",
		`films | count by "a b"`:                                 `a constant gives no groups; count by VALUE["a b"]`,
		`films | count n`:                                        records.ErrTableClause.Text,
		`films | count | limit 1`:                                records.ErrAfterCount.Text,
		`films | count by n | where n > 1`:                       records.ErrClauseOrder.Text,
		`films | limit 1 | sort n`:                               records.ErrClauseOrder.Text,
		`films | limit 0`:                                        records.ErrTableLimit.Text,
		`films t | limit 2 -- few`:                               "KEY t|1 a|2 b|(2 rows)",
		`table.range(quakes.all) at[1] | limit 1`:                "KEY at[1]|q101 101|(1 row)",
		`films t | sort math.min(n, 2) desc, t desc`:             "KEY t|3 c|2 b|4 $d|1 a|(4 rows)",
		`films t | sort n desc, t | limit 2`:                     "KEY t|4 $d|2 b|(2 rows)",
		`films t | where n >= $least and t ~= "$d"`:              "KEY t|2 b|3 c|(2 rows)",
		`films t | where $wanted[t] and $genre ~= ""`:            "KEY t|2 b|(1 row)",
		`films | where $print`:                                   "$print is a function, but a clause can use only plain data",
		`films | where n > $nowhere`:                             "input:1: no object or variable 'nowhere'",
		`films | where "Major Genre" == "Drama"`:                 quoted,
		`films | where n and -5 < "Major Genre"`:                 quoted,
		`films | where "Major Genre" ~= $genre`:                  quoted,
		`films | where "Major Genre" < now() - 5`:                quoted,
		`films | where "a" == t | count`:                         "1",
		`films | where VALUE["Major Genre"] == $genre | count`:   "2",
		`films | where VALUE["Minor Genre"] | count`:             `0|no row has the field ["Minor Genre"]`,
		`{{"k", films[1]}} | where VALUE["Major Genre"] | count`: "1",
	} {
		var lines []string
		for line := range strings.Lines(table(argument)) {
			lines = append(lines, strings.Join(strings.Fields(line), " "))
		}
		if got := strings.Join(lines, "|"); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", argument, got, want)
		}
	}
	s.JSON.Store(true)
	for argument, want := range map[string]string{
		`films | count`: `4`,
		`films | where n > 1 | count by n < 3 or nil`: `[{"count":2,"value":true},{"count":1}]`,
		`{} | count by n`: `[]`,
	} {
		if got := table(argument); got != want {
			t.Errorf("%s as JSON: got %s, want %s", argument, got, want)
		}
	}
}

// A terminal shows 50 rows, but _ has all. A variable keeps the value that it had for the search.
func TestLastResultHasEveryRow(t *testing.T) {
	s, _, input := inventorySession(t, &luatext.Pretty{Width: func() int { return 60 }})
	for argument, want := range map[string]string{
		`inv.rows who | where KEY % $step == 0`: "300 w3000",
		`inv.rows | sort KEY desc | limit 70`:   "70 w2931",
		`inv.rows | limit 70`:                   "70 w70",
		`table.range(inv.rows, {from = 2001})`:  "1000 w3000",
	} {
		input("step = 10")
		if err := s.Table(t.Context(), "input", 1, argument); err != nil {
			t.Fatal(err)
		}
		input("step = 1")
		if got := input(`print(#_ .. " " .. _[#_][2].who)`); got != want {
			t.Errorf("%s: got %q, want %q", argument, got, want)
		}
	}
}

func TestTableCompletesQuotedColumns(t *testing.T) {
	s, _ := quakesSession(t, nil)
	if err := s.Input(t.Context(), "input", 1, filmsInput); err != nil {
		t.Fatal(err)
	}
	for argument, want := range map[string]string{
		`films K`:                    `EY "Major Genre"`,
		`films t "Major G`:           `enre"`,
		`films KEY 'M`:               `ajor Genre'`,
		`films | where V`:            `ALUE["Major Genre"]`,
		`films | sort VALUE[`:        `"Major Genre"]|"n"]|"t"]`,
		`films | count by VALUE["Ma`: `jor Genre"]`,
		`films | where "Ma`:          `jor Genre"`,
		`films | where t == "Ma`:     ``,
		`films | where n > $leas`:    `t`,
		`films | count `:             `by `,
	} {
		word, names := Completer{Session: s, Cluster: s.conf.Cluster}.TableCandidates(argument)
		var endings []string
		for _, name := range names {
			if ending, ok := strings.CutPrefix(name, word); ok {
				endings = append(endings, ending)
			}
		}
		if got := strings.Join(endings, "|"); got != want {
			t.Errorf("%s: got %q, want %q", argument, got, want)
		}
	}
}
