package sqlquery

import "testing"

const latencies = `self.t = {{g = "x", p = 50, v = 1}, {g = "x", p = 50, v = 3}, {g = "y", p = 100, v = 8}, {g = "y", p = 100, v = 9}}
self.ranks = {{p = 0}, {p = 100}}`

func TestPercentileRefusesSwappedArguments(t *testing.T) {
	f := newFixture(t, "a", latencies)
	f.check("select percentile(50, v) from a.t", "! write (v, 50) instead of (50, v)")
	f.check("select percentile(v, 50) from a.t", "5.5")
	f.check("select percentile($p, v) from a.t where v = 1", "! write (v, $p) instead of ($p, v)")
	f.check("select percentile_cont(0.5, v / 10) from a.t group by v", "! takes the values first")
}

func TestPercentileRefusesRankThatVaries(t *testing.T) {
	f := newFixture(t, "a", latencies)
	for _, call := range []string{
		"percentile(p, v)", `"PERCENTILE"(v, p)`, "percentile_disc(v, p / 100)", "percentile(v, p) over ()", "percentile(v, p order by g, v)",
		"percentile(v, json_array(p))", "percentile(v, p * (select percentile(r.p, r.p * 0 + 100) / 100 from a.ranks r))",
	} {
		f.check("select "+call+" from a.t", "! must be the same in all rows of a group")
	}
}

func TestPercentileTakesComputedRank(t *testing.T) {
	f := newFixture(t, "a", latencies)
	for text, want := range map[string]string{
		"select percentile(v, p) from a.t group by g":                                                          "2;9",
		"select percentile(v, p) filter (where g = 'x') over from a.t":                                         "2",
		"select percentile(v, p) over (partition by g) from a.t":                                               "2;2;9;9",
		"select percentile(v, p) over w + 1 from a.t window w as (partition by g order by v rows 1 preceding)": "2;3;9;10",
		"select percentile(v, iif(v = 1, 50, 50.0)) from a.t":                                                  "5.5",
		"select percentile(v, json_array(0, 100)) ->> 1 from a.t":                                              "9",
		"select (select percentile(v, r.p) from a.t) from a.ranks r":                                           "1;9",
		"with percentile(x, y) as (select 1, 2) select y from percentile":                                      "2",
	} {
		f.check(text, want)
	}
}

func TestPercentileKeepsItsNameInASubquery(t *testing.T) {
	f := newFixture(t, "a", latencies)
	for text, want := range map[string]string{
		`select "percentile(v, p)" from (select percentile(v, p) from a.t group by g)`:                     "2;9",
		`select s.[PERCENTILE(v, p) + 1] from (select g, percentile(v, p) + 1 from a.t group by g) s`:      "3;10",
		`with s as (select percentile(v, p / 2) from a.t group by g) select "percentile(v, p / 2)" from s`: "1.5;8.5",
		`select "percentile(v, p)" from (select percentile(v, p) from a.t group by g union all select 0)`:  "2;9;0",
		`select "percentile(v, p)" from (select percentile(v, p) "percentile(v, p)" from a.t group by g)`:  "2;9",
		`select "percentile(v, p)" from (select percentile(v, p) from a.t)`:                                "! must be the same in all rows of a group",
	} {
		f.check(text, want)
	}
}
