package importexport

// This file splits a cell into a date, a time of day and a zone. It decides nothing that the cell leaves open.

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// timeBytesMax exceeds the longest time, which is JavaScript's with the name of its zone.
const timeBytesMax = 100

var (
	errNoTime = errors.New("expected a date such as 2026-03-04, 4.3.2026 or 4 Mar 2026, with English names, and any time of day after it")
	errNoDate = errors.New("the calendar has no such date")
	// XML writes a date with its offset as 2026-03-04-08:00.
	errAfterDash = errors.New("the hours after the dash may be an offset or a time of day; remove an offset, or put a space before a time")
)

// A writtenTime is a date and time as a cell has them.
type writtenTime struct {
	days      [len(DateOrders)]time.Time // the date in each order, at midnight in UTC
	fits      [len(DateOrders)]bool      // whether the calendar has that date
	separator byte                       // follows the first number, if the order matters; otherwise 0
	shortYear bool                       // the year has two digits, so its century in days means nothing

	hasClock     bool
	clock        time.Duration
	hasOffset    bool
	offset       time.Duration
	mayBeSpan    bool   // the offset may be the end of a span of hours
	abbreviation string // of a zone, such as CET
}

// namedMonth stands for the separator of dates such as 14-Mar-26, in which only the order of day and year is open.
const namedMonth = '*'

// splitTime reads a cell.
func splitTime(text string) (w writtenTime, err error) {
	if len(text) > timeBytesMax {
		return w, errNoTime
	}
	if w.readISO(text) {
		return w, nil
	}
	err = w.read(text)
	if errors.Is(err, errNoTime) && strings.Contains(text, ".") {
		if m := dottedClock.FindStringSubmatch(text); m != nil {
			w = writtenTime{}
			err = w.read(m[1] + strings.ReplaceAll(m[2], ".", ":") + m[3])
		}
	}
	return w, err
}

// dottedClock splits a cell around a time of day with periods, as in 14.10.2025 18.05. After a dash, it may be a second date.
var dottedClock = lazyregexp.New(`^([^:]*[^-: ] +)(\d\d?\.\d\d(?:\.\d\d)?)([-+ ].*)?$`)

// read reads a date, and any time of day that has colons.
func (w *writtenTime) read(text string) error {
	colon := strings.IndexByte(text, ':')
	if colon < 0 {
		return w.readDate(text)
	}
	start := colon
	for start > 0 && isDigit(text[start-1]) {
		start--
	}
	if colon-start > 2 { // web servers put a colon after the year
		start = colon + 1
	}
	date := text[:start]
	end := start
	for end < len(text) && isPartOfClock(text[end]) {
		end++
	}
	clock, rest := text[start:end], text[end:]
	hasSeconds := strings.Count(clock, ":") > 1
	year, err := w.readClock(clock, rest)
	if err == nil {
		err = w.readDate(date + year)
	}
	switch {
	case err != nil:
		return err
	case strings.HasSuffix(date, "-") && !hasSeconds:
		return errAfterDash
	case w.hasOffset && !isRealOffset(w.offset, w.days[slices.Index(w.fits[:], true)].Year()):
		return errOffset
	}
	w.mayBeSpan = mayEndSpan(rest, hasSeconds) && !strings.HasSuffix(date, "T") && !strings.HasSuffix(date, "t")
	return nil
}

// mayEndSpan reports whether the text after a time of day may be the end of a span, as in 09:00-10:00 or 9:30-11, as well
// as an offset. After seconds, the end would have seconds too, and an offset has them only if they are not zero.
func mayEndSpan(rest string, hasSeconds bool) bool {
	end, _, _ := strings.Cut(rest, " ")
	switch {
	case !strings.HasPrefix(end, "-"):
		return false
	case hasSeconds:
		return len(end) == len("-10:00:00") && strings.HasSuffix(end, ":00")
	}
	return len(end) != len("-1000")
}

// readISO is a fast path for the most common cells: a date of ISO 8601, alone or with a time in UTC.
func (w *writtenTime) readISO(text string) bool {
	hasClock := len(text) > len(time.DateOnly) && text[len(time.DateOnly)] == 'T' && strings.HasSuffix(text, "Z")
	layout := time.DateOnly
	if hasClock {
		layout = time.RFC3339
	} else if len(text) != len(layout) || text[len("2006")] != '-' {
		return false
	}
	t, err := time.Parse(layout, text)
	if err != nil {
		return false
	}
	day := t.Truncate(24 * time.Hour)
	w.setOnlyDay(day)
	w.hasClock, w.hasOffset = hasClock, hasClock
	w.clock = t.Sub(day)
	return true
}

const digits = "0123456789"

// readClock reads a time of day and the words after it. It returns the year if that is among them, as C's ctime writes it.
func (w *writtenTime) readClock(clock, rest string) (year string, err error) {
	w.clock, w.hasClock = parseClock(clock)
	if !w.hasClock {
		return "", errNoTime
	}
	if rest == "" {
		return "", nil
	}
	rest, _, hasZoneName := strings.Cut(rest, " (")
	half := "" // the first word of "p. m."
	for word := range strings.FieldsSeq(rest) {
		upper := half + strings.ToUpper(word)
		half = ""
		takesHalf := w.clock < 13*time.Hour && !w.hasOffset // 9:00-10:00 AM is a span
		switch {
		case upper == "A." || upper == "P.":
			half = upper
		case (upper == "AM" || upper == "A.M.") && takesHalf:
			w.clock %= 12 * time.Hour
		case (upper == "PM" || upper == "P.M.") && takesHalf:
			w.clock = w.clock%(12*time.Hour) + 12*time.Hour
		case len(upper) == 4 && isDigits(upper) && year == "":
			year = word
		case !w.readZone(upper):
			return "", errNoTime
		}
	}
	if half != "" || (hasZoneName && !w.hasOffset) {
		return "", errNoTime
	}
	return year, nil
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isDigits(text string) bool { return afterDigits(text) == "" }

func isPartOfClock(c byte) bool { return isDigit(c) || c == ':' || c == '.' || c == ',' }

// afterDigits is several times faster than strings.TrimLeft, which builds a set for each call.
func afterDigits(text string) string {
	for text != "" && isDigit(text[0]) {
		text = text[1:]
	}
	return text
}

// The layouts of a date, for parseDate. Those in arrays are in the order of DateOrders.
var (
	numericLayouts      = [...]string{"dmY", "mdY", ""}
	shortNumericLayouts = [...]string{"dmy", "mdy", "ymd"}
	namedLayouts        = []string{"dMY", "MdY", "YMd"}
	shortNamedLayouts   = [...]string{"dMy", "dMy", "yMd"}
)

func (w *writtenTime) readDate(text string) error {
	parts, count := dateParts(text)
	if count == 1 && len(parts[0]) == 8 && (parts[0][:2] == "19" || parts[0][:2] == "20") { // ISO 8601's 20260304
		parts = [...]string{parts[0][:4], parts[0][4:6], parts[0][6:]}
	} else if count != len(parts) {
		return errNoTime
	}
	w.shortYear = !slices.ContainsFunc(parts[:], func(part string) bool { return len(part) == 4 })
	switch isNumeric := isDigits(parts[0]) && isDigits(parts[1]); {
	case isNumeric && len(parts[0]) == 4:
		return w.setDay(parts, "Ymd")
	case isNumeric:
		w.separator = text[strings.Index(text, parts[0])+len(parts[0])]
		if w.shortYear {
			return w.setDays(parts, shortNumericLayouts)
		}
		return w.setDays(parts, numericLayouts)
	case !w.shortYear:
		return w.setDay(parts, namedLayouts...)
	case isDigits(parts[0]):
		w.separator = namedMonth
		return w.setDays(parts, shortNamedLayouts)
	}
	return w.setDay(parts, "Mdy")
}

// setDay sets a date that is the same in any order.
func (w *writtenTime) setDay(parts [3]string, layouts ...string) error {
	for _, layout := range layouts {
		if day, ok := parseDate(parts, layout); ok {
			w.setOnlyDay(day)
			return nil
		}
	}
	return errNoDate
}

func (w *writtenTime) setOnlyDay(day time.Time) {
	w.days = [...]time.Time{day, day, day}
	w.fits = [...]bool{true, true, true}
}

func (w *writtenTime) setDays(parts [3]string, layouts [len(DateOrders)]string) error {
	for i, layout := range layouts {
		if layout != "" {
			w.days[i], w.fits[i] = parseDate(parts, layout)
		}
	}
	if !slices.Contains(w.fits[:], true) {
		return errNoDate
	}
	return nil
}

// dateParts returns the numbers of a date, and one of monthNames if its month has a name. The count is 0 if the text
// has anything else, or too many parts.
func dateParts(text string) (parts [3]string, count int) {
	for text != "" {
		rest := afterDigits(text)
		part := text[:len(text)-len(rest)]
		if part == "" {
			rest = strings.TrimLeftFunc(text, unicode.IsLetter)
			word := strings.ToLower(text[:len(text)-len(rest)])
			switch dateWords()[word] {
			case monthName:
				part = word[:3]
			case filler:
			default:
				return parts, 0
			}
		}
		if part != "" {
			if count == len(parts) {
				return parts, 0
			}
			parts[count] = part
			count++
		}
		text = strings.TrimLeftFunc(rest, isDateSeparator)
	}
	return parts, count
}

func isDateSeparator(r rune) bool {
	return r == '-' || r == '/' || r == '.' || r == ',' || r == ':' || r == ' '
}

type dateWord int

const (
	monthName dateWord = iota + 1
	filler             // adds nothing to the date
)

// dateWords returns the words that a date may have, in lower case.
var dateWords = sync.OnceValue(func() map[string]dateWord {
	words := map[string]dateWord{"sept": monthName}
	for _, word := range []string{"t", "at", "of", "st", "nd", "rd", "th", "年", "月", "日"} {
		words[word] = filler
	}
	add := func(name string, kind dateWord) {
		words[strings.ToLower(name)] = kind
		words[strings.ToLower(name[:3])] = kind
	}
	for month := time.January; month <= time.December; month++ {
		add(month.String(), monthName)
	}
	for day := time.Sunday; day <= time.Saturday; day++ {
		add(day.String(), filler)
	}
	return words
})

// orders returns those of DateOrders that the date can have.
func (w *writtenTime) orders() (orders []string) {
	for i, fits := range w.fits {
		if fits {
			orders = append(orders, DateOrders[i])
		}
	}
	return orders
}

// onlyDay returns the date if it is the same in all orders that it can have.
func (w *writtenTime) onlyDay() (only time.Time, ok bool) {
	only = w.days[slices.Index(w.fits[:], true)]
	for i, day := range w.days {
		if w.fits[i] && !day.Equal(only) {
			return only, false
		}
	}
	return only, true
}
