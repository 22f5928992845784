package past

import (
	"strings"
	"testing"
	"time"
)

func TestParseTimeWithOffset(t *testing.T) {
	for text, want := range map[string]string{
		"2026-12-31T10:00:57Z":          "2026-12-31T10:00:57Z",
		"2026-12-31T10:00+09:00":        "2026-12-31T01:00:00Z",
		"2026-12-31 10:00:57+09:00":     "2026-12-31T01:00:57Z",
		"2026-12-31 10:00:57+09":        "2026-12-31T01:00:57Z",
		"2026-12-31 10:00:57.123456-03": "2026-12-31T13:00:57.123456Z",
		"2026-12-31 10:00:57+05:30":     "2026-12-31T04:30:57Z",
	} {
		got, err := parseTime(text, time.Now())
		if err != nil || got.UTC().Format(time.RFC3339Nano) != want {
			t.Errorf("%s: got %v, %v; want %s", text, got.UTC(), err, want)
		}
	}
}

// A local time keeps its fraction, and is refused unless the clocks show it exactly once.
func TestLocalTimeNamesOneMoment(t *testing.T) {
	t.Setenv("TZ", "")
	for _, c := range []struct{ zone, text, want string }{
		{"Europe/Berlin", "14:03:20.418", "2026-10-25T13:03:20.418Z"},
		{"Europe/Berlin", "2026-10-25 01:59:59", "2026-10-24T23:59:59Z"},
		{"Europe/Berlin", "2026-10-25 03:00", "2026-10-25T02:00:00Z"},
		{"Europe/Berlin", "02:30", "write 2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00"},
		{"Europe/Berlin", "2026-03-29 02:30", "was skipped"},
		{"America/New_York", "2026-11-01 01:30", "write 2026-11-01T01:30:00-04:00 or 2026-11-01T01:30:00-05:00"},
		{"Australia/Lord_Howe", "2026-04-05 01:45", "occurs twice"},
	} {
		zone, err := time.LoadLocation(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		at, err := parseTime(c.text, time.Date(2026, 10, 25, 18, 0, 0, 0, zone))
		got := at.UTC().Format(time.RFC3339Nano)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s in %s: got %s, want %s", c.text, c.zone, got, c.want)
		}
	}
}
