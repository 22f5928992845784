package importexport

// This file converts the digits of a date, a time of day and an offset. It accepts what time.Parse does, but is several
// times faster, which matters because the import reads each time twice, and each date in several orders.

import (
	"slices"
	"strings"
	"time"
)

// smallNumber reads a number that has from fewest to most digits, and is at most limit.
func smallNumber(text string, fewest, most, limit int) (n int, ok bool) {
	if len(text) < fewest || len(text) > most {
		return 0, false
	}
	for i := range len(text) {
		if !isDigit(text[i]) {
			return 0, false
		}
		n = 10*n + int(text[i]-'0')
	}
	return n, n <= limit
}

var monthNames = []string{"jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"}

// parseDate reads the parts of a date. The layout has a letter for each: d for the day, m for the month's number, M for
// one of monthNames, y for a year with two digits, and Y for one with four.
func parseDate(parts [3]string, layout string) (date time.Time, ok bool) {
	var year, month, day int
	for i, part := range parts {
		switch layout[i] {
		case 'd':
			day, ok = smallNumber(part, 1, 2, 31)
		case 'm':
			month, ok = smallNumber(part, 1, 2, 12)
		case 'M':
			month = slices.Index(monthNames, part) + 1
			ok = true
		case 'y':
			year, ok = smallNumber(part, 2, 2, 99)
			year += 2000 // which has a February 29
		case 'Y':
			year, ok = smallNumber(part, 4, 4, 9999)
		}
		if !ok {
			return time.Time{}, false
		}
	}
	date = time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	if month == 0 || day == 0 || (day > 28 && date.Day() != day) {
		return time.Time{}, false
	}
	return date, true
}

// parseClock reads a time of day such as 9:30 or 09:30:05.25.
func parseClock(text string) (time.Duration, bool) {
	hours, rest, _ := strings.Cut(text, ":")
	minutes, rest, hasSeconds := strings.Cut(rest, ":")
	h, hoursFit := smallNumber(hours, 1, 2, 23)
	m, minutesFit := smallNumber(minutes, 2, 2, 59)
	clock := time.Duration(h)*time.Hour + time.Duration(m)*time.Minute
	if !hasSeconds || !hoursFit || !minutesFit {
		return clock, hoursFit && minutesFit
	}
	fraction := afterDigits(rest)
	s, ok := smallNumber(rest[:len(rest)-len(fraction)], 2, 2, 59)
	clock += time.Duration(s) * time.Second
	if !ok || fraction == "" {
		return clock, ok
	}
	if (fraction[0] != '.' && fraction[0] != ',') || len(fraction) == 1 || !isDigits(fraction[1:]) {
		return 0, false
	}
	unit := time.Second
	for _, digit := range fraction[1:] {
		unit /= 10
		clock += time.Duration(digit-'0') * unit
	}
	return clock, true
}

// parseOffset reads an offset such as +01, +0100, +01:00 or +00:53:28.
func parseOffset(text string) (offset time.Duration, ok bool) {
	if text == "" || (text[0] != '+' && text[0] != '-') {
		return 0, false
	}
	switch digits := text[1:]; len(digits) {
	case len("01"):
		offset, ok = parseClock(digits + ":00")
	case len("0100"):
		offset, ok = parseClock(digits[:2] + ":" + digits[2:])
	case len("01:00"), len("00:53:28"):
		offset, ok = parseClock(digits)
	}
	if text[0] == '-' {
		offset = -offset
	}
	return offset, ok
}
