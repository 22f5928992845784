package shell

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// addRecord adds a record in Lua notation to a search.
func addRecord(t testing.TB, s *Search, key int, record string) {
	t.Helper()
	value, err := ParseValue(record)
	if err != nil {
		t.Fatal(err)
	}
	s.add(Match{Entry: command.Entry{Key: codec.AppendInt(nil, int64(key)), Value: value}}, value)
}

func TestFilterSeesOnlyItsRecord(t *testing.T) {
	const record = `{type = "order", total = 7, tags = {"a", "b"}, string = "Ann Lee", ["a b"] = true}`
	const overspent = "at key 1: the expression takes too much time or memory for one record"
	for filter, want := range map[string]string{
		`type == "order" and type(total) == "number"`:             "match",
		`string.find(string, "Lee") and string:lower() < "b"`:     "match",
		`#tags == 2 and tags[2] == "b" and VALUE["a b"]`:          "match",
		`KEY == 1 and math.floor(total / 2) == 3 and now() > 1e9`: "match",
		`({order = true})[type] and total .. "" == "7"`:           "match",
		`os or io or _G or require or shop or math`:               "none",
		`missing > 5`:    "at key 1: attempt to compare number with nil (field 'missing')",
		`("x"):rep(1e9)`: overspent,
		`("a"):rep(40):find(("a*"):rep(40) .. "b")`: overspent,
		`os.execute("true")`:                        "can't call that function",
		`shop:ship(1)`:                              "can't call that function",
		`loadstring("x = 1")()`:                     "can't call that function",
		`(function() while true do end end)()`:      "can't call that function",
		`string:gsub(".", function() x = 1 end)`:    "can't define a function",
		`{[function() end] = 1}`:                    "can't define a function",
		`total = 7`:                                 "is not a Lua expression",
		`true, os.exit()`:                           "is not a Lua expression",
		`KEY == 9007199254740993`:                   "invalid filter",
		strings.Repeat("not ", 2000) + "true":       "is longer than",
	} {
		got := "none"
		if s, err := NewSearch(t.Context(), Criteria{Filter: filter}, 0, 0); err != nil {
			got = err.Error()
		} else {
			addRecord(t, s, 1, record)
			if s.Result().Matched == 1 {
				got = "match"
			} else if s.Result().Failed == 1 {
				got = s.Result().FirstError
			}
		}
		if !strings.Contains(got, want) {
			t.Errorf("%.60s: got %q, want %q", filter, got, want)
		}
	}
}

// Whatever the limits, a search holds little, and what it keeps is the beginning of the whole result.
func TestSearchKeepsTheFirstMatches(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		c := Criteria{Filter: "n ~= 3", Sort: []string{"", "n"}[random.IntN(2)], Descending: random.IntN(2) == 0}
		limit, bytesMax := 1+random.IntN(20), 100+random.IntN(1000)
		all, _ := NewSearch(t.Context(), c, 0, 0)
		first, _ := NewSearch(t.Context(), c, limit, bytesMax)
		for key := range 100 {
			n := []string{"nil", `"text"`, fmt.Sprint(random.IntN(9))}[min(random.IntN(9), 2)]
			record := fmt.Sprintf("{n = %s, pad = %q}", n, strings.Repeat("x", random.IntN(80)))
			addRecord(t, all, key, record)
			addRecord(t, first, key, record)
			if held := len(first.result.Matches); held > 2*limit || first.bytes > 2*bytesMax {
				t.Fatalf("holds %d matches in %d bytes, with the limits %d and %d", held, first.bytes, limit, bytesMax)
			}
		}
		got, want := first.Result(), all.Result()
		sameKey := func(a, b *Match) bool { return slices.Equal(a.Key, b.Key) }
		if got.Matched != want.Matched || len(got.Matches) == 0 || !slices.EqualFunc(got.Matches, want.Matches[:len(got.Matches)], sameKey) {
			t.Fatalf("%+v with the limits %d and %d: the matches are not the first of the whole result", c, limit, bytesMax)
		}
	}
}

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
		mixed + ` | where n | where m`:                                      errTableClause.Text,
		mixed + ` | first 5`:                                                errTableClause.Text,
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
	s, _, input := inventorySession(t, &Pretty{Width: func() int { return 60 }})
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
