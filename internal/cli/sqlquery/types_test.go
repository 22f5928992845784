package sqlquery

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

const loans = `self.t = {{n = 7, id = "7", price = "9.00", due = 5}, {n = 8, id = "8", price = "89.50", due = 4e9}}
self.u = {{id = 7}}`

const refused = "! can't compare"

var replacement = regexp.MustCompile(`^! can't compare .* write (.*) instead of (.*)`)

// followAdvice checks that a query is refused, and has the right answer once each refusal's advice has been followed.
// A replacement applies to the last occurrence of its text.
func (f *fixture) followAdvice(text, want string) {
	f.t.Helper()
	const stepsMax = 3
	for step := range stepsMax {
		got := f.ask(text)
		m := replacement.FindStringSubmatch(got)
		if m == nil && step == 0 {
			f.t.Errorf("%s: got %s, want a refusal", text, got)
		}
		if m == nil {
			break
		}
		if len(f.rows) > 0 {
			f.t.Errorf("%s: the refusal came after the rows %q", text, f.rows)
		}
		at := strings.LastIndex(text, m[2])
		text = text[:at] + m[1] + text[at+len(m[2]):]
	}
	f.check(text, want)
}

func TestAdviceForMixedTypesWorks(t *testing.T) {
	f := newFixture(t, "a", loans)
	for from, want := range map[string]string{
		"a.t where due > 0 and due < strftime('%s', 'now')":                           "7",
		"a.t where due between 0 and '2026-01-01'":                                    "7",
		"a.t where price <> '' and price > 50":                                        "8",
		"a.t where price = 9":                                                         "7",
		"a.t where id = $n":                                                           "7",
		"a.t where n is not '7'":                                                      "8",
		"a.t where n in (9, '7')":                                                     "7",
		"a.t where _value ->> 'price' > 50":                                           "8",
		"a.t where case id when 8 then 1 end":                                         "8",
		"a.t group by n having max(price) > 50":                                       "8",
		"a.t left join a.u on u.id = t.id where u.id":                                 "7",
		"a.t where t.id in (select id from a.u)":                                      "7",
		"(with w as (select n, price cost from a.t) select n from w where cost > 50)": "8",
		"a.t where typeof(n) = 'integer' and price > 50":                              "8",
		"a.t where n = 7 or price < 50":                                               "7",
		"a.t where (n, price) = (7, 9)":                                               "7",
		"a.t where $n > '5'":                                                          "7;8",
	} {
		f.followAdvice("select n from "+from, want)
	}
	f.check("select n from a.t join a.u using (id)", "! join on u.id = t.id, and write t.id + 0 instead of t.id")
	f.check("select n from a.t join a.u on u.id = t.id + 0", "7")
}

// These values are known only while the query runs.
func TestComputedValuesAreCheckedForMixedTypes(t *testing.T) {
	f := newFixture(t, "a", loans)
	for text, want := range map[string]string{
		"select n from a.t where coalesce(price, 0) > 50":                                                        "8",
		"select n from a.t where 50 < case when n + 1 > 0 then price end":                                        "8",
		"select n from a.t where 7 = ifnull(id, 0)":                                                              "7",
		"select n from a.t where iif(n, price, 0) > coalesce(50, 0)":                                             "8",
		"select first_value(price) over (order by n) > 50 from a.t":                                              "0;0",
		"select 50 < first_value(price) over (order by n) from a.t":                                              "0;0",
		`select key from json_each('["3", "10"]') where value > 5`:                                               "1",
		"with w as (select n, substr(price, 1, 2) p from a.t) select n from w where p > 50":                      "8",
		"with w as (select n, strftime('%Y', due, 'unixepoch') y from a.t) select n from w where y || '' = 1970": "7",
		"select n from (select n, price from a.t union select 1, '1') where price > 50":                          "8",
	} {
		f.followAdvice(text, want)
	}
}

func TestColumnsOfBothTypesAreChecked(t *testing.T) {
	f := newFixture(t, "a", `self.t = {
		{n = 1, due = 9, fee = 9, name = "zoe", at = 1767312000, size = 3},
		{n = 2, due = "", fee = "n/a", name = 42, at = "2020-01-01", size = "1,200"},
		{n = 3, due = 2, fee = "2", name = "al", at = "2026-02-01"},
	}
	self.k = {[1] = "number", ["1"] = "text"}`)
	for where, want := range map[string]string{
		"due > 5": "1", "5 < due": "1", "fee > 5": "1", "name > 'm'": "1", "due > ''": "1;3", "at > 1767225600": "1;3",
		"due > (select min(n) + 4 from a.t)": "1",
	} {
		f.followAdvice("select n from a.t where "+where, want)
	}
	f.check("select n from a.t where size > 5", "! rewrite it with replace or substr, and add 0")
	f.check("select n from a.t where replace(size, ',', '') + 0 > 5", "2")

	// A query may keep the types apart.
	f.check("select n from a.t where typeof(due) = 'integer' and due > 5", "1")
	f.check("select n from a.t where due <> '' and due > 5", "1")
	f.check("select n from (select * from a.t where typeof(due) = 'integer') where due > 5", "1")
	f.check("select count(*) filter (where typeof(due) = 'integer' and due > 5) from a.t", "1")
	f.check("select n from a.t where due >= due", "1;2;3")
	f.check("select _value from a.k where _key = 1", `"number"`)
	f.check("select _value from a.k where _key = '1'", `"text"`)
}

// A guard changes no answer, and fits every form of an operand.
func TestSoundComparisonsRun(t *testing.T) {
	f := newFixture(t, "a", loans+" self.none = {}")
	for text, want := range map[string]string{
		"select n from a.t where (n, due) > (7, 5)":                                                        "8",
		"select n from a.t where (n, due) > (select 7, 5)":                                                 "8",
		"select n from a.t where (n, due) in (select 7, 5)":                                                "7",
		"select n from a.t where 7 in (select coalesce(id, 0) from a.u)":                                   "7;8",
		"select n from a.t where cast(price as real) > '50'":                                               "8",
		"select n from a.t where coalesce(n, 0) between case when n and due then 8 end and 9":              "8",
		"select n from a.t where ('B' || n) collate nocase > 'a'":                                          "7;8",
		"select n from a.t where 'B' || n collate nocase > coalesce(id, '') -- a comment":                  "7;8",
		"select n > lag(n) over w from a.t window w as (order by n)":                                       "null;1",
		"select coalesce(n, 0) > 7 late, count(*) from a.t group by coalesce(n, 0) > 7":                    "0,1;1,1",
		`select "ifnull(n, 0) > 7" from (select ifnull(n, 0) > 7 from a.t)`:                                "0;1",
		"select count(*) from a.t left join a.none on 1 where (t.id < none._key) is null":                  "2",
		"select n from a.t where coalesce(id, '') <> ''":                                                   "7;8",
		"with recursive c(i) as (select 1 union all select i + 1 from c where i < 3) select max(i) from c": "3",
	} {
		f.check(text, want)
	}
}

// Trying both types is refused too. The advice is to cast both sides.
func TestQueryThatTriesBothTypes(t *testing.T) {
	f := newFixture(t, "a", loans)
	for where, advised := range map[string]string{
		"id = 7 or id = '7'":                    "cast(id as text) = cast(7 as text)",
		"n in (7, '7')":                         "cast(n as text) in (cast(7 as text))",
		"id <> 8 and id <> '8'":                 "cast(id as text) <> cast(8 as text)",
		"n = $text_07 or id = cast($n as text)": "cast(n as text) = cast($text_07 as text) or id = cast($n as text)",
	} {
		f.check("select n from a.t where "+where, "! to allow for both types, cast both sides as text")
		f.check("select n from a.t where "+advised, "7")
	}
}

func TestQueryMayGuardAgainstPlaceholders(t *testing.T) {
	f := newFixture(t, "a", loans+` for _, row in ipairs(self.t) do row.back = "" end`)
	for where, want := range map[string]string{
		"$text_ = '' or n >= $text_":                                     "7;8",
		"'all' = $text_all or n >= $text_all":                            "7;8",
		"lower($text_all) in ('', 'all') or n >= $text_all":              "7;8",
		"$z = 7 or id = $z":                                              "7;8",
		"back <> '' and back < unixepoch()":                              "",
		"t.back = '' or back < unixepoch()":                              "7;8",
		"length($text_) = 0 or n >= $text_":                              "7;8",
		"case when 0 < length(trim($text_)) then n >= $text_ else 1 end": "7;8",

		"n >= $text_all or $text_all = 'all'":                       refused,
		"$z = 0 or id = $z":                                         refused,
		"$z in (0, null) or id = $z":                                refused,
		"length($text_) = 1 or n >= $text_":                         refused,
		"length($z) = 1 and id = $z":                                refused,
		"$text_ <= $text_ and n >= $text_":                          refused,
		"$y = 7 and id = $z":                                        refused,
		"$text_8 = '' or n >= $text_8":                              refused,
		"price <> '9.00' and price > 50":                            refused,
		"n + 1 <> 0 and n + 1 > price":                              refused,
		"exists (select 1 from a.u where u.id = 7 and u.id = t.id)": refused,
	} {
		f.check("select n from a.t where "+where, want)
	}
}

func TestAdviceForTextThatIsNoNumber(t *testing.T) {
	f := newFixture(t, "a", `self.t = {{n = 1, d = "2999-01-05", due = ""}, {n = 2, d = "2001-03-01", due = ""}}`)
	const quoteDate = "! a quoted date, such as '2026-01-01' or date('now', '-7 days')"
	for where, want := range map[string]string{
		"n >= $text_all":             "! that text spells no number; to treat it as NULL, write $text_all + 0 instead of $text_all",
		"n >= $text_all + 0":         "",
		"n >= $text_":                "! write nullif($text_, '') instead of $text_",
		"n >= nullif($text_, '')":    "",
		"due > 5":                    "! write nullif(due, '') instead of due",
		"nullif(due, '') > 5":        "",
		"d >= 2026":                  quoteDate,
		"d >= 20260101":              quoteDate,
		"d > date('now') - 7":        quoteDate,
		"d >= '2026-01-01'":          "1",
		"d > date('now', '-7 days')": "1",
	} {
		f.check("select n from a.t where "+where, want)
	}
}

// The library looks at its context for each statement, so a stepCounter also counts those.
func TestLiteralsNeedNoStatements(t *testing.T) {
	const items = 1000
	f := newFixture(t, "a", loans)
	for format, column := range map[string]string{"%d": "n", "-%d.5": "n", "'%d'": "id"} {
		var list []string
		for i := range items {
			list = append(list, fmt.Sprintf(format, i))
		}
		text := fmt.Sprintf("select n from a.t where %s in (%s)", column, strings.Join(list, ", "))
		counter := &stepCounter{Context: f.ctx}
		f.must(Query{Text: text, Source: f.source(), Progress: f}.Run(counter, f))
		if looks := counter.steps / checkSteps; looks >= items {
			t.Errorf("%.50s: %d looks at the context, want fewer than %d", text, looks, items)
		}
	}
}

func TestStatistics(t *testing.T) {
	f := newFixture(t, "a", "self.t = {{n = 1}, {n = 3}, {m = 9}, {n = 5}}")
	f.check("select median(n), percentile(n, 75), stddev_samp(n) from a.t", "3,4,2")
	f.check("select percentile(n, 0), percentile(n, 100), mode(min(n, 3)) from a.t", "1,5,3")
}

// The advice corrects one comparison at a time. The query stays refused until all are corrected.
func TestCorrectedComparisonDoesNotExcuseAnother(t *testing.T) {
	f := newFixture(t, "a", loans)
	const ids = "(select n from a.t where %s = 7)"
	for format, want := range map[string]string{
		"select 'a' from a.t where %s = 7 union select 'b' from a.t where %s = 7":                         `"a";"b"`,
		"select n from a.t where %s = 7 and due > 0 intersect select n from a.t where %s = 7 and due < 9": "7",
		"select (select count(*) from a.t where %s > 7), n from a.t where %s > 7":                         "1,8",
		"select sum(%s > 7), count(*) from a.t where %s > 7":                                              "1,1",
		"with w as " + ids + " select n from w join a.t using (n) where %s = 7":                           "7",
		"select n from a.t where n in " + ids + " or n - 1 in " + ids:                                     "7;8",
		"select n - " + ids + " from a.t where n > " + ids:                                                "1",
	} {
		f.check(fmt.Sprintf(format, "id + 0", "id"), refused)
		f.check(fmt.Sprintf(format, "id", "id + 0"), refused)
		f.check(fmt.Sprintf(format, "id + 0", "id + 0"), want)
	}
}

func TestAggregatesAreCheckedForMixedTypes(t *testing.T) {
	f := newFixture(t, "a", `self.t = {{ms = 10, most = "1"}, {ms = 30, most = "1"}}`)
	for _, measure := range []string{
		"percentile(ms, 95)", "percentile_disc(ms, 0.5)", "stddev_samp(ms)", "mode(ms)", "abs(sum(ms))", "floor(avg(ms))",
		"count(*) filter (where ms > 0)", "max(ms) filter (where ms > 0)", "-sum(-ms)", "max(sum(ms), 0.5)", "nullif(sum(ms), 0)",
	} {
		f.check("select 1 from a.t group by most having "+measure+" > most", "! write cast(most as real) instead of most")
		f.check("select "+measure+" m from a.t group by most having most < m", refused)
		f.check("select 1 from a.t group by most having "+measure+" > cast(most as real)", "1")
	}
	for _, measure := range []string{"max(most) filter (where ms > 0)", "mode(most)", "max(count(*), most)", "-sum(ms) || ''"} {
		f.check("select 1 from a.t group by most having "+measure+" <= most", "1")
	}
}

func TestAdviceForYearsAndUnixTimes(t *testing.T) {
	f := newFixture(t, "a", `self.t = {{n = 1, at = 0, ms = 0}, {n = 2, at = 1.75e9, ms = 1.75e12}, {n = 3000, at = 1.79e9, ms = 1.79e12}}`)
	for _, c := range []struct{ column, text, advised string }{
		{"at", "'2026'", "unixepoch('2026-01-01')"},
		{"at", "'202602'", "unixepoch('2026-02-01')"},
		{"at", "$text_20260105", "unixepoch('2026-01-05')"},
		{"ms", "'2026'", "1000 * unixepoch('2026-01-01')"},
		{"at", "'1780000000'", "1780000000"},
		{"n", "'2026'", "2026"},
	} {
		query := "select n from a.t where " + c.column + " >= "
		f.check(query+c.text, "! write "+c.advised+" instead of "+c.text)
		f.check(query+c.advised, "3000")
	}
}

func TestQueryThatCallsTheChecksItself(t *testing.T) {
	f := newFixture(t, "a", loans)
	f.check("select syncsh_compared(9, 1, 1) from a.t where coalesce(n, 0) > 1", "! no such function")
	f.check("select syncsh_time(), syncsh_time('strftime')", "null,null")
}
