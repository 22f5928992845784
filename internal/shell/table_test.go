package shell

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

func TestTableFitsTheTerminal(t *testing.T) {
	s, _, input := inventorySession(t, &luatext.Pretty{Width: func() int { return 34 }})
	for src, want := range map[string]string{
		`{}`: "(0 rows)",
		`{ann = {n = 7, tags = {1}}, bob = {n = 120}, cy = true}`:  "KEY  VALUE    n  tags\nann           7  {1}\nbob         120\ncy   true\n(3 rows)",
		`{{["\27"] = "a\n\27[2J"}}`:                                `KEY  "\027"` + "\n" + `  1  "a\n\027[2J"` + "\n(1 row)",
		`{{a = ("日"):rep(30), b = 1234567890123, c = "left out"}}`: "KEY  a                          b\n  1  日日日日日...  1234567890123\n(1 row, 3 of 4 columns; .page shows more)",
	} {
		if err := s.Table(t.Context(), "input", 1, src); err != nil {
			t.Fatal(err)
		}
		if got := input(""); got != want {
			t.Errorf("%s:\ngot\n%s\nwant\n%s", src, got, want)
		}
	}
	for _, src := range []string{"", "{", "x = 1", "5", "inv", "inv.none"} {
		if err := s.Table(t.Context(), "input", 1, src); err == nil || !strings.HasPrefix(err.Error(), ".table requires") {
			t.Errorf("%q: got the error %v, want one about .table", src, err)
		}
	}
}

func TestTableKeepsKeysAndChosenColumns(t *testing.T) {
	s, _, input := inventorySession(t, &luatext.Pretty{Width: func() int { return 24 }})
	input(`r = {{a = 1, b = 2, ["c d"] = 3, 4}}`)
	const key = "parcel-00000000000000000001"
	for _, c := range []struct{ src, want string }{
		{`{parcel0000000001 = {a = "waits", b = "x"}}`, "KEY               a\nparcel0000000001  waits\n(1 row, 2 of 3 columns; .page shows more)"},
		{`{["` + key + `"] = {a = 1}} a`, "KEY                          a\n" + key + "  1\n(1 row)"},
		{`r b a`, "KEY  b  a\n  1  2  1\n(1 row)"},
		{`nil or r b, absent -- why`, "KEY  b  absent\n  1  2\n(1 row)\nno row shown has the field absent"},
		{`r KEY "c d" 1`, "KEY  c d  1\n  1    3  4\n(1 row)"},
	} {
		err := s.Table(t.Context(), "input", 1, c.src)
		if got := input(""); err != nil || got != c.want {
			t.Errorf("%s: got the error %v and\n%s\nwant\n%s", c.src, err, got, c.want)
		}
	}
	if all, err := s.Results(t.Context()); err != nil || !strings.HasPrefix(all, "KEY  c d  1\n") {
		t.Errorf(".all: got %q and the error %v, want the chosen columns", all, err)
	}
	s.JSON.Store(true)
	err := s.Table(t.Context(), "input", 1, "r b")
	if got := input(""); err != nil || got != `[{"b":2}]` {
		t.Errorf("JSON: got %s and the error %v, want only the field b", got, err)
	}
}

func TestTableReadsWhatItShows(t *testing.T) {
	s, cluster, input := inventorySession(t, &luatext.Pretty{Width: func() int { return 60 }})
	cluster.responseBytes.Store(0)
	if err := s.Table(t.Context(), "input", 1, "inv.rows"); err != nil {
		t.Fatal(err)
	}
	if got := cluster.responseBytes.Load(); got > tableRowsMax*1100 {
		t.Errorf("read %d bytes for %d rows of 1 kB", got, tableRowsMax)
	}
	lines := strings.Split(input(""), "\n")
	if len(lines) != tableRowsMax+2 || tty.Width(lines[tableRowsMax]) != 60 || !strings.HasPrefix(lines[tableRowsMax+1], "(50 of 3000 rows") {
		t.Errorf("got\n%s\nwant a heading, 50 rows of 60 columns and their count", strings.Join(lines, "\n"))
	}
	if all, err := s.Results(t.Context()); err != nil || !strings.HasSuffix(all, "xxx  w3000\n(3000 rows)\n") {
		t.Errorf(".all: got %d bytes and the error %v, want all rows in full", len(all), err)
	}

	cluster.responseBytes.Store(0)
	if err := s.Table(t.Context(), "input", 1, "table.range(inv.rows)"); err != nil {
		t.Fatal(err)
	}
	if got := cluster.responseBytes.Load(); got > 1<<19 {
		t.Errorf("read %d bytes for the first rows of a range of 3 MB", got)
	}
}

const quakesScript = `local Q = object "quakes"
function Q:init()
  self.all = {}
  for i = 101, 300 do self.all["q" .. i] = {properties = {mag = i / 100}, at = {i, -i}} end
end
function Q.query:page(limit)
  local page = {}
  for i = 101, 100 + limit do page[#page + 1] = {"q" .. i, self.all["q" .. i]} end
  return page
end`

// quakesSession returns a session, and a function that returns the output or the error of .table.
func quakesSession(t *testing.T, pretty *luatext.Pretty) (*Session, func(string) string) {
	cluster, out := shelltest.New(), shelltest.NewBuffer()
	if _, _, err := cluster.Deploy(t.Context(), []command.Script{{Name: "quakes.lua", Source: quakesScript}}); err != nil {
		t.Fatal(err)
	}
	s := New(Config{Cluster: cluster, Out: out, Err: out, Pretty: pretty})
	t.Cleanup(s.Close)
	return s, func(argument string) string {
		if err := s.Table(t.Context(), "input", 1, argument); err != nil {
			return err.Error()
		}
		return strings.TrimSpace(out.Take())
	}
}

func TestTableOfNestedFieldsRangesAndPairs(t *testing.T) {
	s, table := quakesSession(t, nil)
	const last = `table.range(quakes.all, {from = "q299", reverse = true})`
	for argument, want := range map[string]string{
		last + ` properties.mag, at[2] at.x.y`:    "KEY   properties.mag  at[2]  at.x.y\nq300               3   -300\nq299            2.99   -299\n(2 rows)\nno row shown has the field at.x.y",
		`table.range({b = 1, a = 2})`:             "KEY  VALUE\na        2\nb        1\n(2 rows)",
		`table.range(quakes.all, {prefix = "x"})`: "(0 rows)",
		`{{["a b"] = {c = 1}}} KEY "a b".c`:       "KEY  [\"a b\"].c\n  1          1\n(1 row)",
		`quakes:page(1) properties.mag`:           "KEY   properties.mag\nq101            1.01\n(1 row)",
		`quakes:page(1) *`:                        "KEY   at           properties\nq101  {101, -101}  {mag = 1.01}\n(1 row)",
		`{{"a", {n = 1}}, {"a", 7}} *`:            "KEY  VALUE  n\na           1\na        7\n(2 rows)",
		`{{"a", {n = 1}}}`:                        "KEY  1        2\n  1  a  {n = 1}\n(1 row)",
		`{{"a", {n = 1}}} 2`:                      "KEY        2\n  1  {n = 1}\n(1 row)",
		`{{"a", {n = 1}, n = 2}} n`:               "KEY  n\n  1  2\n(1 row)",
		`{{"a", n = 2}} n,,1,,`:                   "KEY  n  1\n  1  2  a\n(1 row)",
		`os.exit`:                                 ".table requires a table, not a function",
	} {
		if got := table(argument); got != want {
			t.Errorf("%s:\ngot\n%s\nwant\n%s", argument, got, want)
		}
	}
	s.JSON.Store(true)
	for argument, want := range map[string]string{
		last + ` properties.mag`:     `[["q300",{"properties.mag":3}],["q299",{"properties.mag":2.99}]]`,
		`table.range({a = {n = 1}})`: `[["a",{"n":1}]]`,
		`table.range({})`:            `[]`,
		`quakes:page(1) at`:          `[["q101",{"at":[101,-101]}]]`,
	} {
		if got := table(argument); got != want {
			t.Errorf("%s in JSON: got %s, want %s", argument, got, want)
		}
	}
}

// The footer claims to know the number of all rows only for a table in the state.
func TestTableFooter(t *testing.T) {
	s, table := quakesSession(t, &luatext.Pretty{Width: func() int { return 100 }})
	const caveat = "\nquakes:page stops at its limit, so there may be more rows; see ?quakes.page"
	const once = `table.range(quakes.all, (function() assert(not rawget(_G, "ran")) ran = true return {from = "q201"} end)())`
	for _, c := range []struct{ argument, footer, wholeFooter string }{
		{`quakes.all`, "(50 of 200 rows; .page shows more)", "(200 rows)"},
		{`quakes:page(60) *`, "(50 of the 60 rows in this result; .page shows more)" + caveat, "(60 rows)" + caveat},
		{`quakes:page(2)`, "(2 rows)\nto show the records' fields, add * or their names", "(2 rows)"},
		{once, "(the first 50 rows; .page shows more)", "(100 rows)"},
		{`table.range(quakes.all, {from = "q251"})`, "(50 rows)", "(50 rows)"},
	} {
		if got := table(c.argument); !strings.HasSuffix(got, "\n"+c.footer) {
			t.Errorf("%s: got\n%s\nwant the footer %s", c.argument, got, c.footer)
		}
		if got, err := s.Results(t.Context()); err != nil || !strings.HasSuffix(got, "\n"+c.wholeFooter+"\n") {
			t.Errorf("%s, then .all: got the error %v and\n%s\nwant the footer %s", c.argument, err, got, c.wholeFooter)
		}
	}
}
