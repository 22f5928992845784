package importexport

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func mustZone(name string) *time.Location {
	zone, err := ParseZone(name)
	if err != nil {
		panic(err)
	}
	return zone
}

// checkTime checks a cell against a time in RFC 3339, or against a part of its error.
func checkTime(t *testing.T, f TimeFormat, cell, want string) {
	t.Helper()
	seconds, err := f.seconds(cell)
	got := time.UnixMilli(int64(seconds * 1000)).UTC().Format(time.RFC3339Nano)
	if err != nil {
		got = err.Error()
	}
	if !strings.Contains(got, want) {
		t.Errorf("%q with %+v: got %s, want %s", cell, f, got, want)
	}
}

func TestTimesWithOneMeaning(t *testing.T) {
	for want, cells := range map[string][]string{
		"2026-03-04T00:00:00Z": {
			"2026-03-04", "2026/03/04", "2026/3/4", "2026.03.04", "2026. 3. 4.", "2026年3月4日", "20260304", "4 Mar 2026", "04-MAR-2026", "04MAR2026",
			"4. March 2026", "Mar 4, 2026", "March 4th, 2026", "Wednesday, March 4, 2026", "2026-Mar-04", "Mar 3 2026 7:00 PM -05:00",
		},
		"2025-12-31T00:00:00Z": {"31.12.2025", "31/12/2025", "12/31/2025", "31-12-2025"},
		"2026-03-03T00:00:00Z": {"03/03/2026", "3/3/2026 12:00 AM UTC"},
		"2026-03-04T12:05:00Z": {
			"2026-03-04T12:05Z", "2026-03-04 17:35:00+05:30", "2026-03-04T13:05:00+0100", "2026-03-04 13:05:00 +01", "2026/03/04 12:05pm GMT",
			"Wed, 04 Mar 2026 12:05:00 GMT", "Wed Mar 4 12:05:00 +0000 2026", "04/Mar/2026:05:05:00 -0700", "2026-03-04 13:05:00 +0100 CET",
			"Wed Mar 04 2026 13:05:00 GMT+0100 (Central European Standard Time)",
			"2026/03/04 1:05:00 PM GMT+1", "2026/03/04 5:35 PM GMT+5:30", "2026/03/04 7:05 a. m. UTC-5", "2026/03/04 12:05:00\u00a0p.\u00a0m. UTC",
			"2026/03/04 12.05 UTC", "4 Mar 2026, 14.05.00 +02:00", "2026/03/04-12:05:00 UTC", "2026/03/04 - 12:05 UTC",
			"2026-03-04T04:05-08:00", "2026-03-04 04:05:00-08:00", "2026-03-04 04:05 -08:00", "2026-03-04 04:05-0800", "2026-03-04 02:35:00-09:30",
			"2026-03-05 02:05:00+14:00", "2026-03-04 00:05:00-12:00", "2026-03-04 07:09:00-04:56",
		},
		"2026-03-04T12:05:00.25Z": {"2026-03-04T12:05:00.25Z", "2026-03-04 12:05:00,250 UTC"},
		"2017-01-01T00:00:00Z":    {"2016-12-31T23:59:60Z"},
		"1840-01-01T15:56:08Z":    {"1840-01-01 00:00:00-15:56:08"},
		"1971-01-01T00:44:30Z":    {"1971-01-01 00:00:00-00:44:30"},
		"0001-01-01T00:00:00Z":    {"0001-01-01"},
	} {
		for _, cell := range cells {
			checkTime(t, TimeFormat{}, cell, want)
		}
	}
}

// What a cell leaves open comes from a flag, which the error names.
func TestTimesThatNeedAFlag(t *testing.T) {
	berlin := TimeFormat{Zone: mustZone("Europe/Berlin")}
	for _, c := range []struct {
		format     TimeFormat
		cell, want string
	}{
		{TimeFormat{}, "03/04/2026", "--date-order, as dmy or mdy"},
		{TimeFormat{Order: OrderDMY}, "03/04/2026", "2026-04-03T00:00:00Z"},
		{TimeFormat{Order: OrderMDY}, "03/04/2026", "2026-03-04T00:00:00Z"},
		{TimeFormat{Order: OrderDMY}, "2026-03-04", "2026-03-04T00:00:00Z"},
		{TimeFormat{Order: OrderMDY}, "31/12/2025", "is not a date in the order mdy"},

		{TimeFormat{}, "12/31/55", "--first-year"},
		{TimeFormat{FirstYear: 1950}, "12/31/55", "1955-12-31T00:00:00Z"},
		{TimeFormat{FirstYear: 1950}, "4-Mar-49", "2049-03-04T00:00:00Z"},
		{TimeFormat{FirstYear: 1950}, "26-03-04", "--date-order, as dmy or ymd"},
		{TimeFormat{FirstYear: 1950, Order: OrderYMD}, "26-03-04", "2026-03-04T00:00:00Z"},
		{TimeFormat{FirstYear: 1950}, "26-Mar-04", "--date-order"},
		{TimeFormat{FirstYear: 1950}, "99-Mar-04", "1999-03-04T00:00:00Z"},
		{TimeFormat{FirstYear: 1950}, "Mar 26, 04", "2004-03-26T00:00:00Z"},
		{TimeFormat{FirstYear: 1950, Order: OrderYMD}, "26-Mar-04", "2026-03-04T00:00:00Z"},
		{TimeFormat{FirstYear: 1950, Order: OrderDMY}, "26-Mar-04", "2004-03-26T00:00:00Z"},
		{TimeFormat{FirstYear: 1950, Order: OrderMDY}, "26-Mar-04", "2004-03-26T00:00:00Z"},
		{TimeFormat{FirstYear: 1900}, "2/29/00", "is not a date in 1900"},

		{TimeFormat{}, "2026-07-01 9:30", "--zone"},
		{TimeFormat{}, "2026-07-01 9:30 CEST", "--zone"},
		{berlin, "2026-07-01 9:30", "2026-07-01T07:30:00Z"},
		{berlin, "2026-07-01", "2026-06-30T22:00:00Z"},
		{berlin, "2026-07-01T09:30:00Z", "2026-07-01T09:30:00Z"},
		{berlin, "2026-10-25 02:30", "occurs twice"},
		{berlin, "14.10.2025 18.05", "2025-10-14T16:05:00Z"},
		{berlin, "14/10/2025 8:05:00 p. m.", "2025-10-14T18:05:00Z"},
		{TimeFormat{Zone: berlin.Zone, RepeatedHour: RepeatedFirst}, "2026-10-25 02:30 CET", "2026-10-25T01:30:00Z"},
		{TimeFormat{Zone: berlin.Zone, RepeatedHour: RepeatedFirst}, "2026-03-29 02:30", "was skipped"},
		{TimeFormat{Zone: mustZone("America/Havana"), RepeatedHour: RepeatedSecond}, "2026-11-01", "2026-11-01T04:00:00Z"}, // it had two midnights
		{berlin, "2026-10-25 02:30 CEST", "2026-10-25T00:30:00Z"},
		{berlin, "2026-10-25 02:30 CET", "2026-10-25T01:30:00Z"},
		{berlin, "2026-10-25 03:00", "2026-10-25T02:00:00Z"},
		{berlin, "2026-03-29 02:30", "was skipped"},
		{berlin, "2026-07-01 9:30 EDT", "is in EDT"},
		{TimeFormat{Zone: mustZone("-03:30")}, "2026-07-01 9:30", "2026-07-01T13:00:00Z"},
		{TimeFormat{Zone: mustZone("America/Sao_Paulo")}, "2018-11-04", "2018-11-04T03:00:00Z"}, // it had no midnight
	} {
		checkTime(t, c.format, c.cell, c.want)
	}
}

func TestCellsThatAreNoTimes(t *testing.T) {
	all := TimeFormat{Order: OrderDMY, Zone: time.UTC, FirstYear: 1950}
	for _, cell := range []string{
		"31.02.2026", "13/13/2026", "4 Mai 2026", "Mar 2026", "9:30", ":", "2026-03-04 25:00", "2026-03-04 13:00 PM", "2026-03-04 9:30 +01 +02",
		"2026-03-04 9:30 (local)", "2026-03-04 9", "1.2.3.4", "-2026-03-04", "3 Mar 226", strings.Repeat("1", 200) + "x",
		"2026-03-04-08:00", "2026-03-04 -08:00", "2026-03-04+08:00", "13.03.2026 9-10:00", "13.03.2026 9:00-10:00 AM", "13.03.2026 9.00-10.00",
		"2026-03-13 09:00:00-17:00", "2026-03-13T09:00:00+15:00", "2026-03-13 09:00:00-10:15", "2026-03-13 09:00:13-10:22:41", "2026-03-13 09:00 GMT+15",
		"13.03.2026 - 14.03.26", "13.03.2026 18.5", "13.03.2026 8:05 p.", "13.03.2026 8:05 p. 2026", "13.03.2026 8:05 +1",
	} {
		checkTime(t, all, cell, "is not a time")
	}
	checkTime(t, all, "46085", "spreadsheet's count of days")
	checkRows(t, []rowsCase{{`{"at":1767139200000}`, Options{Types: map[string]string{"at": typeTime}}, `! line 1: field "at": 1767139200000 is no time in Unix seconds`}})
	for _, name := range []string{"", "Local", "Berlin", "+1", "-17:00", "EST", "MST"} {
		if _, err := ParseZone(name); err == nil {
			t.Errorf("the zone %q was accepted", name)
		}
	}
}

// The first error asks for a type for dates, and advises an order if the cells prove it.
func TestAdviceOnDates(t *testing.T) {
	typed := Options{Types: map[string]string{"d": typeTime}}
	const rows = `[{"d":1762560000}] [{"d":1767139200}]`
	for _, c := range []struct {
		file  string
		o     Options
		flags string
	}{
		{"d\n08.11.2025\n31.12.2025\n", Options{HeaderLine: 1}, "--type 'd=time' --date-order dmy"},
		{"d\n11/8/2025\n12/31/2025\n", typed, "--date-order mdy"},
		{"d\n8 Nov 2025\n2025/12/31\n", Options{}, "--type 'd=time'"},
		{"d\n8-Nov-25\n31-Dec-25\n", Options{Times: TimeFormat{FirstYear: 1950}}, "--type 'd=time' --date-order dmy"},
		{"d\n2025-11-08\n2025-12-31\n", withParams("row {d: number}"), "--type 'd=time'"},
		{`{"d":"08/11/2025"}` + "\n" + `{"d":"31/12/2025"}`, typed, "--date-order dmy"},
	} {
		if got := followAdvice(t, c.file, c.o, c.flags); got != rows {
			t.Errorf("%q with %s:\n got %s\nwant %s", c.file, c.flags, got, rows)
		}
	}
	for start, end := range map[string]string{"d\n": "%s\n", "": `{"d":"%s"}` + "\n"} { // the proof is far below the sample
		file := start + strings.Repeat(strings.Replace(end, "%s", "08/11/2025", 1), sampleBytes/10) + strings.Replace(end, "%s", "31/12/2025", 1)
		if got := followAdvice(t, file, typed, "--date-order dmy"); !strings.HasSuffix(got, rows) {
			t.Errorf("got ...%s, want %s at the end", got[max(0, len(got)-200):], rows)
		}
	}
}

// Where the cells prove nothing, the error names the flag but gives it no value, and nothing is imported.
func TestDatesAreNeverGuessed(t *testing.T) {
	for file, want := range map[string][]string{
		"a,d\nx,03/04/2026\ny,05/04/2026\n":               {"--date-order, as dmy or mdy"},
		"a,d\nx,03/04/2026\ny,31/01/2026\nz,01/31/2026\n": {"dates in several orders"},
		"d,e\n03/04/2026,31.01.2026\n":                    {"--date-order, as dmy or mdy"},
		"a,d\nx,26-Mar-04\ny,26-Apr-15\n":                 {"--date-order", "--first-year"},
		"a,d\nx,3/4/26 8:26\n":                            {"--date-order", "--first-year", "--zone"},
	} {
		reasons, flags, _ := strings.Cut(readExactly(strings.NewReader(file), Options{}), "; then add: ")
		for _, text := range want {
			if !strings.HasPrefix(reasons, "! nothing was imported") || !strings.Contains(reasons, text) || strings.Count(flags, "--") != 1 {
				t.Errorf("%q: got %s with the flags %s, want %s and only --type", file, reasons, flags, text)
			}
		}
	}
	wrong := Options{Types: map[string]string{"d": typeTime}, Times: TimeFormat{Order: OrderMDY}}
	checkRows(t, []rowsCase{{"d\n08.11.2025\n31.12.2025\n", wrong, `! nothing was imported, because "31.12.2025" is not a date in the order mdy`}})
}

// Databases write the year 9999 for a period without an end, so most cells of a column may have it.
func TestDatesWithoutAnEnd(t *testing.T) {
	const file = "a,until\nx,31.12.9999\ny,31.12.9999\nz,08.11.2025\n"
	if got := followAdvice(t, file, Options{}, "--type 'until=time' --date-order dmy"); !strings.HasSuffix(got, `"until":1762560000}]`) {
		t.Errorf("got %s, want times", got)
	}
}

// A spreadsheet in the United States writes both 11/8/2025 and 8-Nov-25.
func TestNamedMonthsBesideNumericOnes(t *testing.T) {
	const file = "d,e\n11/8/2025,8-Nov-25\n12/31/2025,31-Dec-25\n"
	const rows = `[{"d":1762560000,"e":1762560000}] [{"d":1767139200,"e":1767139200}]`
	if got := followAdvice(t, file, Options{Times: TimeFormat{FirstYear: 1950}}, "--type 'd=time,e=time' --date-order mdy"); got != rows {
		t.Errorf("got %s, want %s", got, rows)
	}
}

func TestTextThatOnlyResemblesDates(t *testing.T) {
	const file = "version,phone,part,iso,month\n1.10.12,12 03 2026,12-3-4567,2026-03-04T09:30:00+01:00,May\n2.1.10,11 04 2025,11-2-9000,2026-03-05 10:00,June\n"
	if got := readExactly(strings.NewReader(file), Options{}); strings.Contains(got, "! ") {
		t.Errorf("got %s, want rows of text", got)
	}
	for _, cell := range []string{
		"2026-03-04 18:05 kickoff", "2026-03-04 18.05", "2026-03-04-08:00", "14.10.2025 kickoff", "10.10.20.17", "10.10.20.17:8080", "1.4.12 build 12:05", "12 May Street",
	} {
		if got := readExactly(strings.NewReader("a;b\nx;"+cell), Options{}); strings.Contains(got, "! ") {
			t.Errorf("%s: got %s, want a row of text", cell, got)
		}
	}
}

// Times that the type can't read would sort wrongly too, so they become text only with a flag.
func TestAdviceOnUnreadableTimes(t *testing.T) {
	for _, cell := range []string{
		"14.10.2025 um 18:05 Uhr", "14.10.2025 klo 18.05", "14/10/2025 à 18h05", "10/14/2025 8pm", "Di., 14. Oktober 2025 18:05",
		"14 de octubre de 2025, 18:05", "2025/10/14 下午8:05:00", "2025. 10. 14 오후 8:05", "13.03.2026 09:00-17:00", "13.03.2026-08:00",
	} {
		if got, want := followAdvice(t, "a;b\nx;"+cell, Options{}, "--type 'b=string'"), `[{"a":"x","b":"`+cell+`"}]`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	for _, cell := range []string{"14.10.2025 18.05", "14/10/2025 6:05:00 p. m.", "2025/10/14 7:05:00 PM GMT+1"} {
		got := followAdvice(t, "a;b\nx;"+cell, Options{Times: TimeFormat{Zone: time.UTC}}, "--type 'b=time'")
		if want := `[{"a":"x","b":1760465100}]`; got != want {
			t.Errorf("%s: got %s, want %s", cell, got, want)
		}
	}
}

// Each zone that the error for EST or MST names is accepted, and has summer time as the error says.
func TestZonesWithoutSummerTime(t *testing.T) {
	for name, hours := range map[string]map[string]string{
		"EST": {"America/New_York": "16", "-05:00": "17"},
		"MST": {"America/Denver": "18", "America/Phoenix": "19", "-07:00": "19"},
	} {
		_, err := ParseZone(name)
		for zone, hour := range hours {
			if err == nil || !strings.Contains(err.Error(), zone) {
				t.Errorf("%s: got %v, want an error that names %s", name, err, zone)
			}
			checkTime(t, TimeFormat{Zone: mustZone(zone)}, "2026-07-15 12:00", "2026-07-15T"+hour)
		}
	}
}

// A trailing space keeps a cell from the fast path, and changes nothing else.
func TestFastPathReadsLikeTheOther(t *testing.T) {
	for _, cell := range []string{
		"2026-03-04", "0000-01-01", "1969-12-31T23:59:59.75Z", "9999-12-31T23:59:59,999999999Z", "2026-03-04T5:06:07Z",
		"2026-02-29", "2026-03-04T24:00:00Z", "2026-03-04T10:00Z", "2026-3-004", "2026-Mar-4",
	} {
		got, err := splitTime(cell)
		want, wantErr := splitTime(cell + " ")
		if err != wantErr || got != want {
			t.Errorf("%s: got %+v (%v), want %+v (%v)", cell, got, err, want, wantErr)
		}
	}
}
