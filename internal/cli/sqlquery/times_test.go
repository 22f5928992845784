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
		{"date(at, 'unixepoch', '+1 dya')", `the modifier "+1 dya"`, "date(at, 'unixepoch', '+1 day')", `"2026-01-03"`},
		{"timediff(day, at)", "write datetime(TIME, 'unixepoch') instead", "timediff(day, datetime(at, 'unixepoch'))", `"+0000-00-00 00:00:00.000"`},
	} {
		f.check("select "+test.expression+" from a.t", "! "+test.refusal)
		f.check("select "+test.advised+" from a.t", test.want)
	}
	f.check("select count(*) from a.t where date(at) >= '2026-01-01'", "! date has no result for the number 1767312000.5")
}

// A function of time names the text that it can't read, and the advice leads to a result.
func TestTimeOfTextIsNeverNull(t *testing.T) {
	f := newFixture(t, "a", visits)
	for _, test := range []struct{ expression, refusal, advised, want string }{
		{"at > unixepoch(day, '-1 week')", `unixepoch has no result for the modifier "-1 week"; a span looks like '-7 days'`, "at > unixepoch(day, '-7 days')", "1"},
		{"date(day, 'start of week', '+1 day') is null", `the modifier "start of week"`, "date(day, 'start of month', '+1 day')", `"2026-01-02"`},
		{"date('02.01.2026')", `date can't read the time "02.01.2026"`, "date(iif(date('02.01.2026') is null, null, '02.01.2026'))", "null"},
		{"strftime('%Y', 'soon', '+1 day')", `the time "soon"`, "strftime('%Y', '2026-01-31 09:30:00', '+1 day')", `"2026"`},
		{"date('n/a', 'unixepoch')", "write iif(date(TIME, 'unixepoch') is null, null, TIME)", "date(iif(date(at, 'unixepoch') is null, null, at), 'unixepoch')", `"2026-01-02"`},
		{"date(day, 'unixepoch')", "with 'unixepoch', it expects a number", "date(iif(date(day, 'unixepoch') is null, null, day), 'unixepoch')", "null"},
		{"date('n/a', 'auto')", "write iif(date(TIME, 'auto') is null, null, TIME)", "date(iif(date(at, 'auto') is null, null, at), 'auto')", `"2026-01-02"`},
		{"strftime('%B', day)", `the format "%B"`, "strftime('%m', day)", `"01"`},
		{"timediff(day, 'today')", `timediff can't read the time "today"`, "timediff(day, day)", `"+0000-00-00 00:00:00.000"`},
	} {
		f.check("select "+test.expression+" from a.t", "! "+test.refusal)
		f.check("select "+test.advised+" from a.t", test.want)
	}
	f.check("select count(*) from a.t where at > unixepoch('now', '-1 week')", `! the modifier "-1 week"`)
}

func TestLocalTime(t *testing.T) {
	f := newFixture(t, "a", visits)
	for expression, want := range map[string]string{
		"local_time(at, 'America/New_York'), local_time(text, 'UTC')":                   `"2026-01-01 19:00:00","2026-01-02 00:00:00"`,
		"local_time(unixepoch('2026-06-30 23:00'), 'Europe/Berlin')":                    `"2026-07-01 01:00:00"`,
		"strftime('%Y-%m', local_time(at - 86400, 'America/Lima'))":                     `"2025-12"`,
		"local_time(-0.5, 'UTC')":                                                       `"1969-12-31 23:59:59"`,
		"local_time(none, 'UTC'), local_time(forever, 'UTC'), local_time(at, null)":     "null,null,null",
		"local_time(at, 'Europe/Berln')":                                                `! unknown time zone "Europe/Berln"`,
		"local_time(at, 'Local')":                                                       `! unknown time zone "Local"`,
		"local_time(ms, 'UTC')":                                                         "! write local_time(TIME / 1000, ZONE)",
		"local_time(day, 'UTC')":                                                        "! write local_time(unixepoch(TIME), ZONE)",
		"local_time(ms / 1000, 'Asia/Tokyo'), local_time(unixepoch(day), 'Asia/Tokyo')": `"2026-01-02 09:00:00","2026-01-02 09:00:00"`,
	} {
		f.check("select "+expression+" from a.t", want)
	}
}

func TestFunctionsOfTimeKeepOtherResults(t *testing.T) {
	f := newFixture(t, "a", visits)
	for text, want := range map[string]string{
		"select date(none), date(null), date(day, none), date(forever, 'unixepoch') from a.t":         "null,null,null,null",
		"select date(at, 'unixepoch', null), strftime(null, at), timediff(none, 2461042.5) from a.t":  "null,null,null",
		"select date(2461042.5), date(julianday(day) - 1), date(at, 'auto') from a.t":                 `"2026-01-02","2026-01-01","2026-01-02"`,
		"select date() = current_date, date(*) = current_date, strftime('%Y') > '2000'":               "1,1,1",
		"select case when at < 1e6 then date(at) end from a.t":                                        "null",
		"with date(time) as (select 1) select time from date":                                         "1",
		"select date('soon') is null, time('soon') is not null, date('x') isnull, date('x') not null": "1,0,1,0",
		"select cast('3' as datetime(6))":                                                             "3",
		`select "date(day)" from (select date(day) from a.t)`:                                         `"2026-01-02"`,
		"select date(day) from a.t union select date(day) from a.t order by date(day)":                `"2026-01-02"`,
	} {
		f.check(text, want)
	}
}
