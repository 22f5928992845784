package sqlquery

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

const loans = `self.t = {{n = 7, id = "7", price = "9.00", due = 5}, {n = 8, id = "8", price = "89.50", due = 4e9}}
self.u = {{id = 7}}`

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
	const refused = "! can't compare"
	for where, want := range map[string]string{
		"$text_ = '' or n >= $text_":                        "7;8",
		"'all' = $text_all or n >= $text_all":               "7;8",
		"lower($text_all) in ('', 'all') or n >= $text_all": "7;8",
		"$z = 7 or id = $z":                                 "7;8",
		"back <> '' and back < unixepoch()":                 "",
		"t.back = '' or back < unixepoch()":                 "7;8",

		"$z = 0 or id = $z":                                         refused,
		"$z in (0, null) or id = $z":                                refused,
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
