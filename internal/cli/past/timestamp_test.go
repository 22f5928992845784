package past

import (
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
