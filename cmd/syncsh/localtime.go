package main

import (
	"fmt"
	"regexp"
	"time"
)

// meansUTC matches the values of TZ that stand for UTC, whether or not the host has a zone database.
var meansUTC = regexp.MustCompile(`(?i)^:?((Etc/)?(UTC|UCT|GMT|Universal|Zulu)|[a-z]{3,}[+-]?0+(:00)*)?$`)

// localTimeDoubt returns a warning if text, which parseTime resolved to at, is a local time that
// may be meant as another instant. Otherwise it returns "". The tz argument is the value of TZ.
func localTimeDoubt(text string, at, now time.Time, tz string) string {
	if elsewhere, _ := parseTime(text, now.In(time.FixedZone("", 1))); elsewhere.Equal(at) {
		return "" // an age, or a time with an offset
	}
	// The runtime silently falls back to UTC, also for the POSIX form, such as CET-1.
	if now.Location().String() == "UTC" && !meansUTC.MatchString(tz) {
		return fmt.Sprintf("TZ=%s is not the name of a time zone on this host, so %s is read as UTC; add an offset, as in 2026-12-17T07:34+01:00", tz, text)
	}
	if written, _ := parseTime(text, sameWallClockInUTC(now)); !written.Equal(sameWallClockInUTC(at)) {
		return fmt.Sprintf("%s does not exist, because the clocks were set forward, and is read as %s", text, at.Format(time.RFC3339))
	}
	if isAmbiguous(at) {
		return fmt.Sprintf("%s occurs twice, because the clocks were set back, and is read as %s; add an offset to choose", text, at.Format(time.RFC3339))
	}
	return ""
}

// isAmbiguous reports whether the wall clock of at's zone shows the same time at another instant.
func isAmbiguous(at time.Time) bool {
	_, offset := at.Zone()
	for _, near := range []time.Time{at.AddDate(0, 0, -1), at.AddDate(0, 0, 1)} {
		_, otherOffset := near.Zone()
		other := at.Add(time.Duration(offset-otherOffset) * time.Second)
		if !other.Equal(at) && other.Format(time.DateTime) == at.Format(time.DateTime) {
			return true
		}
	}
	return false
}

func sameWallClockInUTC(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.Add(time.Duration(offset) * time.Second).UTC()
}
