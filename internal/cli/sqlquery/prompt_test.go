package sqlquery

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/repl"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// piped returns the output and the error of a prompt's input, with single spaces.
func (f *fixture) piped(input string) string {
	out := shelltest.NewBuffer()
	s := shell.New(shell.Config{Cluster: f.client, Out: out, Err: out})
	defer s.Close()
	c := repl.NewConsole(s, f.client, "stdin", nil)
	c.SQL = new(Prompt)
	if err := repl.RunInput(f.ctx, c, strings.NewReader(input)); err != nil {
		fmt.Fprint(out, "! ", err)
	}
	return strings.Join(strings.Fields(out.Take()), " ")
}

func TestLuaKeepsItsMeaning(t *testing.T) {
	f := newFixture(t, "club", club)
	for input, want := range map[string]string{
		"db = {schema = 5}\nx = db\n  .schema\nx":       "5",
		"  db = {schema = 5}\n  x = db\n  .schema\n  x": "5",
		"db = {sql = print}\ndb\n  .sql 'hi'":           "hi",
		"select '#'":                                    "0",
		"select '#' print(4)":                           "4",
		"select '#' +\n 2":                              "2",
		"select and\n 1":                                "1",
		"select\n  (2, 'a', 'b')":                       "b",
		"select (2,\n 'a', 'b');":                       "b",
		"select -- second\n  (2, 'a', 'b')":             "b",
		"local select = print\nselect 'x';":             "x",
		"with = nil\nwith or 2":                         "2",
		"SELECT\n  = 3\nSELECT * 2":                     "6",
		"print([[\nselect 1;\n]])":                      "select 1;",
	} {
		if got := f.piped(input); got != want {
			t.Errorf("%q: got %q, want %q", input, got, want)
		}
	}
}

func TestQueriesAtThePrompt(t *testing.T) {
	f := newFixture(t, "club", club)
	const count = "with recursive r(i) as (select 1 union all select i + 1 from r) "
	for input, want := range map[string]string{
		"local n = 6\nselect id -- all;\n\nfrom club.members where fee > $n;\n_[1].id * 2": "id 2 (1 row) 4",
		"select *\nfrom club.bans":                                           "_key mail 1 m (1 row)",
		"SELECT\n  1 a;":                                                     "a 1 (1 row)",
		"select \"mail\",\n 1 from club.bans;":                               "mail 1 m 1 (1 row)",
		"select (1 + 2) * 3 as n;":                                           "n 9 (1 row)",
		"with t\nas (select 1 a) select a from t;":                           "a 1 (1 row)",
		"x = club\n.sql select 'a' b":                                        "b a (1 row)",
		".sql\nselect\n 1 a;\nerror('x')":                                    "a 1 (1 row) ! stdin:4:",
		".json on\nselect 1 a;\nselect 1 where 0;":                           `[{"a":1}] []`,
		".time on\nselect 1 a;":                                              "a 1 (1 row) (",
		"select $nosuch;":                                                    "! sql:1:",
		".table club.members | sum fee":                                      "! stdin:1: .table has no 'sum'; use SQL",
		".schema club":                                                       `table rows columns club.bans 1 _key, mail club.fines 0 _key club.members 2 _key, fee, id, "to" club.notes`,
		count + "select zeroblob(1e6) from r;":                               "! the result is too large",
		count + "select iif(i = 1, hex(zeroblob(1e5)), 1) from r limit 400;": "! the result is too large",
	} {
		if got := f.piped(input); !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %.200q, want it to begin with %q", input, got, want)
		}
	}
	if got := f.piped("select " + strings.Repeat("1, ", 150) + "77;"); !strings.HasSuffix(got, "77 (1 row)") {
		t.Errorf("got %q, want all 151 columns", got)
	}
}

func TestSelectAllIsNoProduct(t *testing.T) {
	f := newFixture(t, "club", club)
	const product = "function from() return {bans = setmetatable({}, {__mul = function() return 7 end})} end\n"
	for input, want := range map[string]string{
		`select * from "@club".bans;`:           "m (1 row)",
		`select*FROM "club".bans`:               "m (1 row)",
		"select * from \"club\".bans\nwhere 0;": "(0 rows)",
		"select * from\nclub.bans;":             "m (1 row)",
		"from = 1\nselect * from club.bans;":    "m (1 row)",
		product + `select * from "club".bans;`:  "7",
		"select, from = 2, 3\nselect * from":    "6",
	} {
		if got := f.piped(input); !strings.HasSuffix(got, want) {
			t.Errorf("%q: got %q, want it to end with %q", input, got, want)
		}
	}
}

func TestQueryThatFailsAsLuaGetsAHint(t *testing.T) {
	f := newFixture(t, "club", club)
	const hint = "put .sql on a line before"
	for _, query := range []string{
		"select\n count(*)\nfrom club.bans;",
		"select\n -- both\n mail,\n _key\nfrom club.bans;",
		"select\n *\nfrom club.bans;",
		"with\n t as (select 1) select * from t;",
		"Select\n1;",
		"select \"mail\"\nfrom club.bans;",
	} {
		if got := f.piped(query); !strings.Contains(got, hint) {
			t.Errorf("%q: got %q, want the hint", query, got)
		}
		if got := f.piped(".sql\n" + query); !strings.HasSuffix(got, "(1 row)") {
			t.Errorf("%q after .sql: got %q, want a row", query, got)
		}
	}
	for _, input := range []string{"select(0)", "with = nope", "with = {}\nwith 'x'", "select\nx = 1\nnope", "select nope;"} {
		if got := f.piped(input); !strings.Contains(got, "! ") || strings.Contains(got, hint) {
			t.Errorf("%q: got %q, want an error without the hint", input, got)
		}
	}
}

func TestFoldingAndFloor(t *testing.T) {
	f := newFixture(t, "club", club)
	got := f.piped(".json on\n.sql select lower('ÄB') a, 'Ä' like 'ä' b, 'b' || floor(7/2) c, 'b' || cast(floor(7/2) as integer) d")
	if want := `[{"a":"äb","b":1,"c":"b3.0","d":"b3"}]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSchemaSaysWhatItLeavesOut(t *testing.T) {
	f := newFixture(t, "shop", "self.rows = {}", "map", "for i = 1, 150 do self['k' .. i] = {} end")
	for i := range listedInstancesMax + 1 {
		f.must(f.client.Create(f.ctx, fmt.Sprint("t", i), "shop"))
	}
	for input, want := range map[string]string{".schema": "there are more instances", ".schema t9.rows": "t9.rows", ".schema map": "too many fields"} {
		if got := f.piped(input); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q in it", input, got, want)
		}
	}
}

func TestCandidates(t *testing.T) {
	f := newFixture(t, "club", club)
	f.must(f.client.Create(f.ctx, "gym", "club"))
	catalog, _, err := readCatalog(f.source(), 1)
	f.must(err)
	for line, want := range map[string]string{
		"select * from |":                                 `"@club". club. gym.`,
		`select * from "@c|`:                              `"@club".`,
		"select * from club.bans, g|":                     "gym.",
		"select * from club.|":                            "bans fines members notes years",
		`select * from "@club".m|`:                        "members",
		"select sum(f|) from club.members":                "fee",
		"select b.| from club.members m, club.bans as b":  "_key _object _value mail",
		`select 1 from "@club".members group by id, "t|`:  `"to"`,
		`select 1 from club."years[2026].sales" where n|`: "n",
		"select 1 from club.members where id = 'f|":       "",
	} {
		before, after, _ := strings.Cut(line, "|")
		word, names := new(Prompt).Candidates(f.source(), catalog.Objects, before, after)
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, word) })
		slices.Sort(names)
		if got := strings.Join(slices.Compact(names), " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
