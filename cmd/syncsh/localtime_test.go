package main

import (
	"strings"
	"testing"
	"time"
)

func TestLocalTimeDoubt(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Skip("skipped: this host has no time zone database")
	}
	for _, c := range []struct {
		zone           *time.Location
		tz, text, want string
	}{
		{time.UTC, "Europe/Berln", "07:34", "is read as UTC"},
		{time.UTC, "UTC-1", "2026-10-25", "is read as UTC"},
		{time.UTC, "", "07:34", ""},
		{time.UTC, "Etc/UTC", "07:34", ""},
		{time.UTC, "UTC+0", "07:34", ""},
		{time.UTC, "CET-1", "2d", ""},
		{berlin, "Europe/Berlin", "2026-10-25 01:59", ""},
		{berlin, "Europe/Berlin", "2026-10-25 02:30", "occurs twice"},
		{berlin, "Europe/Berlin", "2026-10-25T02:30+01:00", ""},
		{berlin, "Europe/Berlin", "2026-10-25 03:00", ""},
		{berlin, "Europe/Berlin", "2026-03-29 02:30", "does not exist"},
		{berlin, "Europe/Berlin", "2026-03-29 03:00", ""},
		{berlin, "Europe/Berlin", "00:30", ""},
	} {
		now := time.Date(2026, 12, 17, 12, 0, 0, 0, c.zone)
		at, _ := parseTime(c.text, now)
		if got := localTimeDoubt(c.text, at, now, c.tz); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("TZ=%s, %s: %q", c.tz, c.text, got)
		}
	}
}
