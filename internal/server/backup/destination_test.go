package backup

import (
	"strings"
	"testing"
)

func TestDestinationWarning(t *testing.T) {
	for location, want := range map[string]string{
		"~/bk":                        "only a shell expands ~",
		"user@host:x.snap":            "is the local path",
		"nas1:/backups":               "is the local path",
		"gs:/backups":                 "is the local path",
		"data":                        "inside the data directory",
		"./data/backups/":             "inside the data directory",
		"data-backups":                "",
		".":                           "",
		"./host:x.snap":               "",
		"at-2026-11-23T10:30:00.snap": "",
		"s3://backups/shop":           "",
	} {
		if got := DestinationWarning(location, "data"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", location, got, want)
		}
	}
}
