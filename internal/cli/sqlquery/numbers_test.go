package sqlquery

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

const amounts = `self.t = {{n = 7, s = "8", v = "1,824", e = "", j = {k = 3}, ["end"] = 2, match = 4},
	{n = 9, s = " 1.5 ", v = 5, e = "6", j = {k = 4}, ["end"] = 3, match = 5}}`

func TestArithmeticRefusesOtherText(t *testing.T) {
	f := newFixture(t, "a", amounts)
	for _, query := range []string{
		"sum(v) from a.t", `"avg"(distinct v) from a.t`, "percentile(v, 50) from a.t", "pow(2, v) from a.t", "cast(v as int) from a.t",
		"0 + t.v from a.t", "+v * 1 from a.t", "'x' || -v from a.t", "_value ->> 'v' % 2 from a.t", "n from a.t order by -v",
		"case when n then v end + 1 from a.t", "coalesce(v, n) + 1 from a.t", "(select v from a.t where n + 1) + 1",
		"max(distinct v) + 1 from a.t", "sum(n) over (order by v + 1) from a.t", "1 from a.t where n not like v + 1",
		// The name of a column of numbers stands for text.
		"n + 1 from (select v n from a.t)", "n + 1 from (select sum(n) || v as n from a.t where n = 7)",
		"n + 1 from (select n from a.t union select v from a.t)", "* from (with w(n) as (select v from a.t) select w.n + 1 from w, a.t)",
	} {
		f.check("select "+query, `! 1,824" is not a number`)
	}
}

func TestArithmeticKeepsWhatIsSound(t *testing.T) {
	f := newFixture(t, "a", amounts)
	for query, want := range map[string]string{
		"sum(s), avg(e), sum(replace(v, ',', '')) from a.t":                 "9.5,6,1829",
		"sum(v) filter (where n = 9) from a.t":                              "5",
		"sum(end * 2 + match - 1), sum(2 * j ->> 'k') from a.t":             "17,14",
		"cast(v as text), +v from a.t limit 1":                              `"1,824","1,824"`,
		"cast('1e3' as integer), '9007199254740993' - 9007199254740992":     "1000,1",
		"1e-3 * 1000 + .5 * 2 + 2. * 1 + 0x1e-1":                            "33",
		`"s * 2" from (select s * 2 from a.t) order by 1`:                   "3;16",
		"count(*) from a.t where n not in (7) + 0":                          "1",
		"* from (with sum(s) as (select 'x1') select s from sum)":           `"x1"`,
		"count(*) * 2 from (select t.* from a.t t) where v like '1' || '%'": "2",
	} {
		f.check("select "+query, want)
	}
}

// A check costs a call for each row, so columns without text get none.
func TestColumnsOfNumbersAreNotChecked(t *testing.T) {
	const text = "select sum(n) n, avg((t.n + 1) * -n), sum(coalesce(n, 0)), sum(case when s then n else 0 end), sum(s = '') from a.t t order by n"
	copied := &table{columns: []string{"n", "s"}, sources: []string{storedColumn(3), storedColumn(4)}}
	copied.withText[4] = true
	d := &database{tokens: tokenize(text), tables: []*table{copied}}
	d.numberColumns = d.findNumberColumns()
	if got := d.withNumberChecks(text); got != text {
		t.Errorf("got %s, want no checks", got)
	}
}

// randomExpression computes with numbers, numerals and NULL. It has no operator that could make other text.
func randomExpression(r *rand.Rand, depth int) string {
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	if depth == 0 {
		return pick("n", "s", "t.s", `"end"`, "match", "z", "null", "2", ".5", "3.", "1e-1", "0x1e", "'7'", "' -2.5'", "(select '4')")
	}
	form := pick("# + #", "# - #", "#*#", "# / #", "# % #", "# & #", "# << #", "- #", "+ #", "~ #", "(#)", "abs(#)", "round(#, 1)",
		"cast(# as integer)", "cast(# as real)", "coalesce(#, #)", "max(#, #)", "case when # then # else # end", "case # when # then # end",
		"# in (#, #)", "# isnull", "# not like #", "(# between # and #)", "# collate nocase", "(not #)", "exists (select #)")
	for strings.Contains(form, "#") {
		form = strings.Replace(form, "#", randomExpression(r, r.IntN(depth)), 1)
	}
	return form
}

// The checks change no result of arithmetic on numbers, numerals and NULL.
func TestChecksKeepArithmetic(t *testing.T) {
	conn, err := open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const rows = `create table t(n, s, "end", match, z); insert into t values (7, '8', 2.5, '007', null), (-1, ' 1.5 ', 0, 3, '-4')`
	if err := conn.Exec(rows); err != nil {
		t.Fatal(err)
	}
	answer := func(text string) (values []string) {
		stmt, _, err := conn.Prepare(text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		defer stmt.Close()
		for stmt.Step() {
			values = append(values, stmt.ColumnText(0))
		}
		return append(values, fmt.Sprint(stmt.Err()))
	}
	checked := 0
	for seed := range uint64(1000) {
		text := "select quote(" + randomExpression(rand.New(rand.NewPCG(seed, 0)), 4) + ") from t"
		withChecks := (&database{}).withNumberChecks(text)
		if got, want := fmt.Sprint(answer(withChecks)), fmt.Sprint(answer(text)); got != want {
			t.Errorf("seed %d: %s\ngives %s, but %s\ngives %s", seed, withChecks, got, text, want)
		}
		if withChecks != text {
			checked++
		}
	}
	if checked < 300 {
		t.Errorf("only %d expressions got a check, want at least 300", checked)
	}
}

func TestAdviceHasNoCastForMarkedText(t *testing.T) {
	f := newFixture(t, "a", `self.t = {{v = "950", e = ""}, {v = "1,824", e = "3"}}`)
	f.check("select 1 from a.t where v > 1000", "! store it as numbers")
	f.check("select 1 from a.t where e < 5", "! write cast(e as real) instead of e")
	f.check("select count(*) from a.t where cast(e as real) < 5", "1")
}
