package importexport

// This file reads the offset from UTC in a cell or a flag, and knows which offsets zones have had.

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ParseZone reads the name of a time zone, or an offset such as +01:00.
func ParseZone(text string) (*time.Location, error) {
	var w writtenTime
	if text != "" && w.readZone(text) && w.hasOffset {
		if !isRealOffset(w.offset, 2000) {
			return nil, errOffset
		}
		return time.FixedZone(text, int(w.offset/time.Second)), nil
	}
	if meant := winterZones[strings.ToUpper(text)]; meant != "" {
		return nil, fmt.Errorf("%s has no summer time; name a place or an offset: %s", text, meant)
	}
	if zone, err := time.LoadLocation(text); err == nil && text != "" && text != "Local" {
		return zone, nil
	}
	return nil, errors.New("expected a zone such as UTC or Europe/Berlin, or an offset such as +01:00")
}

// winterZones has the names that people use all year, but that stand for a fixed offset, and the zones that they may mean.
var winterZones = map[string]string{
	"EST": "America/New_York has summer time, and -05:00 has none",
	"MST": "America/Denver has summer time, and America/Phoenix or -07:00 has none",
}

// readZone reads an offset or an abbreviation in capitals, and reports whether word is one.
func (w *writtenTime) readZone(word string) bool {
	if isAbbreviation(word) && word != "UTC" && word != "GMT" {
		w.abbreviation = word
		return true
	}
	offset := strings.TrimPrefix(strings.TrimPrefix(word, "UTC"), "GMT")
	if offset == "" || word == "Z" {
		w.hasOffset = true
		return w.offset == 0
	}
	if offset != word && (len(offset) == len("+1") || strings.IndexByte(offset, ':') == len("+1")) { // as in GMT+1
		offset = offset[:1] + "0" + offset[1:]
	}
	duration, ok := parseOffset(offset)
	if !ok || (w.hasOffset && w.offset != 0) {
		return false
	}
	w.hasOffset = true
	w.offset = duration
	return true
}

func isAbbreviation(word string) bool {
	return len(word) >= 3 && len(word) <= 5 && !strings.ContainsFunc(word, func(r rune) bool { return r < 'A' || r > 'Z' })
}

var errOffset = errors.New("no zone has that offset")

// quarterOffsets has the offsets of the tz database that fall on a quarter of an hour, but not on an hour, as hours and
// minutes. It includes the local mean times that are rounded or truncated to one.
var quarterOffsets = []int{
	-1130, -1030, -930, -830, -745, -645, -630, -545, -530, -445, -430, -415, -345, -330, -230, -130, -115, -30, -15,
	30, 130, 215, 230, 245, 330, 345, 430, 530, 545, 630, 730, 830, 845, 930, 945, 1015, 1030, 1130, 1215, 1230, 1245, 1345,
}

// isRealOffset reports whether a zone may have had an offset in that year. Odd minutes pass, because they may be
// a local mean time, which Python's pytz also attaches to later dates.
func isRealOffset(offset time.Duration, year int) bool {
	hours := int(offset / time.Hour)
	minutes := int(offset % time.Hour / time.Minute)
	switch {
	case year < 1900: // Alaska and the Philippines were on the other side of the date line
		return offset.Abs() < 16*time.Hour
	case offset < -12*time.Hour || offset > 14*time.Hour:
		return false
	case offset%time.Minute != 0: // Liberia's was the last
		return year <= 1972
	}
	return minutes == 0 || minutes%15 != 0 || slices.Contains(quarterOffsets, 100*hours+minutes)
}
