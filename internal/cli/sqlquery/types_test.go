package sqlquery

import (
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

func TestStatistics(t *testing.T) {
	f := newFixture(t, "a", "self.t = {{n = 1}, {n = 3}, {m = 9}, {n = 5}}")
	f.check("select median(n), percentile(n, 75), stddev_samp(n) from a.t", "3,4,2")
}
