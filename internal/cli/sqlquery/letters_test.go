package sqlquery

import "testing"

func TestCaseOfAllLetters(t *testing.T) {
	f := newFixture(t, "a", "self.t = {}")
	for query, want := range map[string]string{
		"lower('ÉCOLE Ω'), upper('école ω'), hex(lower(x'41ff'))":                    `"école ω","ÉCOLE Ω","61FF"`,
		"'École' like 'é_O%', 'a' like '.', 'a' || char(10) like 'a_'":               "1,0,1",
		"'50%' like '50!%' escape '!', '5' like '5!' escape '!', '' like ''":         "1,0,1",
		"null like '%', lower(null), fold(null)":                                     "null,null,null",
		"fold('Straße') = fold('STRASSE'), 'ΟΔΟΣ' = 'οδος' collate nocase":           "1,1",
		"'_' < 'A' collate nocase, 'a' < 'AB' collate nocase, 'É' = 'é', 12 like 12": "1,1,0,1",
	} {
		f.check("select "+query, want)
	}
}
