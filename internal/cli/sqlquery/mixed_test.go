package sqlquery

import "testing"

// A column keeps the collation that a subquery or an alias has given it, and is still checked.
func TestCheckKeepsCollation(t *testing.T) {
	f := newFixture(t, "a", `self.t = {{name = "ann", upper = "ANN"}, {name = "Bob", upper = "BOB"}}`)
	const from = "select count(*) from (select name collate nocase n, upper, upper || '' u from a.t) where "
	for condition, want := range map[string]string{
		"n < 'B'":                 "1",
		"'B' > n":                 "1",
		"(n) between 'A' and 'B'": "1",
		"+n < 'B'":                "1",
		"n in ('1', 'ANN')":       "1",
		"n <= u":                  "2",
		"u >= n":                  "0",
		"upper >= n":              "0",
		"upper || '' >= n":        "2",
		"n < (select 'B')":        "1",
		"case n when '1' then 0 when 'ANN' then 1 end": "1",
		"n > 5": "! can't compare the number 5 with the text n",
		"5 < n": "! can't compare the number 5 with the text n",
	} {
		f.check(from+condition, want)
	}
	f.check("select name collate nocase n from a.t where n < 'B'", `"ann"`)
}
