package importexport

// This file turns the cells of the type time into Unix seconds. What a cell leaves open comes from a flag, and is never guessed.

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/luastd"
)

// The orders of day, month and year.
const (
	OrderDMY = "dmy"
	OrderMDY = "mdy"
	OrderYMD = "ymd" // needed only for years with two digits
)

// DateOrders lists the valid values of TimeFormat.Order.
var DateOrders = [...]string{OrderDMY, OrderMDY, OrderYMD}

// The meanings of a time that occurs twice, because the clocks went back.
const (
	RepeatedFirst  = "first"
	RepeatedSecond = "second"
)

// RepeatedHours lists the valid values of TimeFormat.RepeatedHour.
var RepeatedHours = []string{RepeatedFirst, RepeatedSecond}

// secondsMax is the end of the year 9999. A larger time is in a smaller unit.
const secondsMax = 253402300799

// A TimeFormat says how to read the times that have several meanings. Any field may be zero.
type TimeFormat struct {
	Order        string         // of a date that doesn't show its own
	Zone         *time.Location // of a time without an offset
	FirstYear    int            // the earliest that two digits stand for
	RepeatedHour string         // which of two equal times is meant

	readsOffsets bool // in a cell that may also be a span
}

const (
	zoneAdvice = "name its zone with --zone, such as UTC or Europe/Berlin"
	yearAdvice = "name the earliest year that it may stand for with --first-year, such as 1950"
)

var (
	errSpan = fmt.Errorf("may be a span of hours, or a time with an offset; give spans the type string, or pass --ignore %s if the column has offsets",
		diag.AmbiguousFile)
	errRepeated = errors.New("choose one for all such times with --repeated-hour, as first or second")
)

// seconds reads a cell. Its errors continue a sentence that begins with the cell.
func (f *TimeFormat) seconds(text string) (float64, error) {
	w, err := splitTime(text)
	if errors.Is(err, errNoTime) {
		if seconds, err := luastd.ParseTime(text); err == nil { // package time has no leap seconds
			return seconds, nil
		}
	}
	if err != nil {
		return 0, notATime(text, err)
	}
	day, err := f.day(&w)
	if err != nil {
		return 0, err
	}
	t, err := f.moment(&w, day.Add(w.clock))
	whole := float64(t.Unix())
	return min(whole+float64(t.Nanosecond())/1e9, math.Nextafter(whole+1, whole)), err // the sum rounds .9999999 up
}

func notATime(text string, cause error) error {
	if decimalNumber.MatchString(text) {
		return errors.New("is a number, not a date; if it is a spreadsheet's count of days, format the column as dates and save it again; " +
			"if it is in Unix seconds, give it the type number")
	}
	return fmt.Errorf("is not a time: %w", cause)
}

func (f *TimeFormat) day(w *writtenTime) (time.Time, error) {
	day, isOnly := w.onlyDay()
	switch i := slices.Index(DateOrders[:], f.Order); {
	case i >= 0 && !w.fits[i]:
		return day, fmt.Errorf("is not a date in the order %s, which --date-order names", f.Order)
	case i >= 0:
		day = w.days[i]
	case !isOnly:
		return day, errors.New("can be read in several ways; " + orderAdvice(w.orders()))
	}
	if !w.shortYear {
		return day, nil
	}
	if f.FirstYear == 0 {
		return day, errors.New("has a year with two digits; " + yearAdvice)
	}
	year := f.FirstYear + (day.Year()%100-f.FirstYear%100+100)%100
	moved := day.AddDate(year-day.Year(), 0, 0)
	if moved.Day() != day.Day() { // February 29
		return day, fmt.Errorf("is not a date in %d", year)
	}
	return moved, nil
}

func orderAdvice(orders []string) string {
	return "name the order of day, month and year with --date-order, as " + strings.Join(orders, " or ")
}

// moment returns the time at which the clocks of the cell's zone show what wall shows in UTC.
func (f *TimeFormat) moment(w *writtenTime, wall time.Time) (time.Time, error) {
	switch {
	case w.mayBeSpan && !f.readsOffsets:
		return wall, errSpan
	case w.hasOffset:
		return wall.Add(-w.offset), nil
	case f.Zone == nil && w.hasClock:
		return wall, errors.New("has no offset; " + zoneAdvice)
	case f.Zone == nil: // a date then formats as the same date again
		return wall, nil
	}
	// Package time would pick one of two moments without a word. A change of the clocks lies between these offsets.
	_, after := wall.Add(24 * time.Hour).In(f.Zone).Zone()
	_, before := wall.Add(-24 * time.Hour).In(f.Zone).Zone()
	if after == before && w.abbreviation == "" {
		return wall.Add(-time.Duration(after) * time.Second), nil
	}
	var moments []time.Time
	var skipped time.Time
	for _, offset := range [...]int{after, before} {
		t := wall.Add(-time.Duration(offset) * time.Second)
		switch name, actual := t.In(f.Zone).Zone(); {
		case actual != offset:
			skipped = t
		case w.abbreviation != "" && w.abbreviation != strings.ToUpper(name):
		case len(moments) == 0 || !t.Equal(moments[0]):
			moments = append(moments, t)
		}
	}
	switch {
	case len(moments) == 1:
		return moments[0], nil
	case !w.hasClock && moments == nil: // the day began when the clocks went forward
		return skipped, nil
	case moments != nil && (!w.hasClock || f.RepeatedHour == RepeatedFirst):
		return slices.MinFunc(moments, time.Time.Compare), nil
	case moments != nil && f.RepeatedHour == RepeatedSecond:
		return slices.MaxFunc(moments, time.Time.Compare), nil
	case moments != nil:
		return wall, fmt.Errorf("occurs twice in %v, because the clocks went back; %w, or add its offset, as in %s",
			f.Zone, errRepeated, moments[0].In(f.Zone).Format("15:04 -07:00"))
	case w.abbreviation != "":
		return wall, fmt.Errorf("is in %s, which %v is not at that time; check --zone, or write an offset", w.abbreviation, f.Zone)
	}
	return wall, fmt.Errorf("was skipped in %v, when the clocks went forward; check --zone, or correct the time", f.Zone)
}
