package sqlquery

import "testing"

const visits = `self.t = {{at = 1767312000.5, ms = 1767312000000, text = "1767312000", day = "2026-01-02", none = "", never = 2^53, forever = math.huge}}`

// A function of time fails if it has no result for a number, and the advice leads to one.
func TestTimeOfNumberIsNeverNull(t *testing.T) {
	f := newFixture(t, "a", visits)
	for _, test := range []struct{ expression, refusal, advised, want string }{
		{"date(at)", "write date(TIME, 'unixepoch')", "date(at, 'unixepoch')", `"2026-01-02"`},
		{`"DATE"(text)`, "write date(TIME, 'unixepoch')", "date(text, 'unixepoch')", `"2026-01-02"`},
		{"time(max(at))", "write time(TIME, 'unixepoch')", "time(max(at), 'unixepoch')", `"00:00:00"`},
		{"julianday(1767312000)", "write julianday(TIME, 'unixepoch')", "julianday(1767312000, 'unixepoch')", "2461042.5"},
		{"unixepoch(at) + 1", "write unixepoch(TIME, 'unixepoch')", "unixepoch(at, 'unixepoch') + 1", "1767312001"},
		{"strftime('%Y', at)", "write strftime(FORMAT, TIME, 'unixepoch')", "strftime('%Y', at, 'unixepoch')", `"2026"`},
		{"date(at, '+1 day', 'unixepoch')", "before any other modifier", "date(at, 'unixepoch', '+1 day')", `"2026-01-03"`},
		{"date(datetime(at), '+1 day')", "write datetime(TIME, 'unixepoch')", "date(datetime(at, 'unixepoch'), '+1 day')", `"2026-01-03"`},
		{"date(ms, 'unixepoch')", "write date(TIME / 1000, 'unixepoch')", "date(ms / 1000, 'unixepoch')", `"2026-01-02"`},
		{"date(never, 'unixepoch')", "remove a placeholder with nullif", "date(nullif(never, 9007199254740992), 'unixepoch')", "null"},
		{"date(at, 'unixepoch', '+1 dya')", "check its other arguments", "date(at, 'unixepoch', '+1 day')", `"2026-01-03"`},
		{"timediff(day, at)", "write datetime(TIME, 'unixepoch') instead", "timediff(day, datetime(at, 'unixepoch'))", `"+0000-00-00 00:00:00.000"`},
	} {
		f.check("select "+test.expression+" from a.t", "! "+test.refusal)
		f.check("select "+test.advised+" from a.t", test.want)
	}
	f.check("select count(*) from a.t where date(at) >= '2026-01-01'", "! date has no result for the number 1767312000.5")
}

func TestFunctionsOfTimeKeepOtherResults(t *testing.T) {
	f := newFixture(t, "a", visits)
	for text, want := range map[string]string{
		"select date(none), date(null), date('soon'), date(forever, 'unixepoch') from a.t":           "null,null,null,null",
		"select date(at, 'unixepoch', null), strftime(null, at), timediff(none, 2461042.5) from a.t": "null,null,null",
		"select date(2461042.5), date(julianday(day) - 1), date(at, 'auto') from a.t":                `"2026-01-02","2026-01-01","2026-01-02"`,
		"select date() = current_date, date(*) = current_date, strftime('%Y') > '2000'":              "1,1,1",
		"select case when at < 1e6 then date(at) end from a.t":                                       "null",
		"with date(time) as (select 1) select time from date":                                        "1",
		"select cast('3' as datetime(6))":                                                            "3",
		`select "date(day)" from (select date(day) from a.t)`:                                        `"2026-01-02"`,
		"select date(day) from a.t union select date(day) from a.t order by date(day)":               `"2026-01-02"`,
	} {
		f.check(text, want)
	}
}
