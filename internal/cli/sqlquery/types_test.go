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

// Each query is refused, and has the right answer once the advice has been followed.
func TestAdviceForMixedTypesWorks(t *testing.T) {
	f := newFixture(t, "a", loans)
	advice := regexp.MustCompile(`^! can't compare .* write (.*) instead of (.*)`)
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
	} {
		text := "select n from " + from
		got := f.ask(text)
		m := advice.FindStringSubmatch(got)
		if m == nil {
			t.Errorf("%s: got %s, want a refusal", text, got)
			continue
		}
		at := strings.LastIndex(text, m[2])
		f.check(text[:at]+m[1]+text[at+len(m[2]):], want)
	}
	f.check("select n from a.t join a.u using (id)", "! join on u.id = t.id, and write t.id + 0 instead of t.id")
}

func TestQueryMayAllowForBothTypes(t *testing.T) {
	f := newFixture(t, "a", loans)
	for _, where := range []string{
		"id = 7 or id = '7'", "n in (7, '7')", "id <> 8 and id <> '8'", "id = $n or id = cast($n as text)",
		"exists (select 1 from a.u where u.id = t.id or u.id = t.id + 0)",
	} {
		f.check("select n from a.t where "+where, "7")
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
		"n >= $text_all":             "! that text spells no number",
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
func TestCorrectedComparisonDoesNotExcuseAnotherSelect(t *testing.T) {
	f := newFixture(t, "a", loans)
	const ids = "(select n from a.t where %s = 7)"
	for format, want := range map[string]string{
		"select 'a' from a.t where %s = 7 union select 'b' from a.t where %s = 7":                         `"a";"b"`,
		"select n from a.t where %s = 7 and due > 0 intersect select n from a.t where %s = 7 and due < 9": "7",
		"select (select count(*) from a.t where %s > 7), n from a.t where %s > 7":                         "1,8",
		"with w as " + ids + " select n from w join a.t using (n) where %s = 7":                           "7",
		"select n from a.t where n in " + ids + " or n - 1 in " + ids:                                     "7;8",
		"select n - " + ids + " from a.t where n > " + ids:                                                "1",
	} {
		f.check(fmt.Sprintf(format, "id + 0", "id"), refused)
		f.check(fmt.Sprintf(format, "id", "id + 0"), refused)
		f.check(fmt.Sprintf(format, "id + 0", "id + 0"), want)
	}
}

func TestAlternativesMayTryBothTypes(t *testing.T) {
	f := newFixture(t, "a", loans)
	for format, want := range map[string]string{
		"%s union %s order by 1":                                  "7",
		"%s union all %s":                                         "7",
		"select n from a.t except %s except %s":                   "8",
		"select n from a.t where n in (%s) or n in (%s)":          "7",
		"select 1 where exists (%s) or exists (%s)":               "1",
		"select n from a.t where n not in (%s) and n not in (%s)": "8",
		"select coalesce((%s), (%s))":                             "7",
	} {
		for _, where := range []string{"id = 7", "id in (7, 9)"} {
			number := "select n from a.t where " + where
			text := regexp.MustCompile(`\d`).ReplaceAllString(number, "'$0'")
			f.check(fmt.Sprintf(format, number, text), want)
			f.check(fmt.Sprintf(format, text, number), want)
		}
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

func TestOneParameterMaySearchIdsAndCodes(t *testing.T) {
	f := newFixture(t, "a", `self.t = {{n = 7, zip = "01234"}, {n = 8, zip = "7"}, {n = 9, zip = "9007199254740993"}}`)
	for where, want := range map[string]string{
		"n = $text_01234 or zip = cast($text_01234 as text)":                       "7",
		"n = $text_012 or zip like cast($text_012 as text) || '%'":                 "7",
		"n = $text_9007199254740993 or zip = cast($text_9007199254740993 as text)": "9",
		"n = $q or zip = cast($q as text)":                                         "7;8",

		"n = $text_007": refused,
		"n = $text_7 or zip = cast($text_7 as text)":      refused,
		"n >= $text_007 or zip = cast($text_007 as text)": refused,
		"n = $text_007 or zip = cast($q as text)":         refused,
	} {
		f.check("select n from a.t where "+where, want)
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
