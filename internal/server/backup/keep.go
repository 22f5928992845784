package backup

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// DefaultKeep is the default of Keep.Newest.
const DefaultKeep = 24

// Keep says how many backups stay in the destination.
type Keep struct {
	Newest int // 1 or more; the backups of one interval count as one
	// The last backup of each of so many days, weeks and months stays too. Only those that have a backup count.
	// A node neither adds nor deletes the backups of a kind whose number is 0.
	Daily, Weekly, Monthly int
}

// A Period is a kind of calendar period, in UTC.
type Period string

// These are also the words in the flag and in the names of backups.
const (
	Daily   Period = "daily"
	Weekly  Period = "weekly"
	Monthly Period = "monthly"
)

var periods = []Period{Daily, Weekly, Monthly}

// start returns when the period that includes t began. A week begins on Monday.
func (p Period) start(t time.Time) time.Time {
	year, month, day := t.UTC().Date()
	switch p {
	case Weekly:
		day -= (int(t.UTC().Weekday()) + 6) % 7
	case Monthly:
		day = 1
	}
	return time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
}

func (k *Keep) count(p Period) *int {
	switch p {
	case Daily:
		return &k.Daily
	case Weekly:
		return &k.Weekly
	}
	return &k.Monthly
}

// ParseKeep parses a list such as "24,daily=7,weekly=4,monthly=12". Each part is optional.
func ParseKeep(text string) (Keep, error) {
	var k Keep
	for part := range strings.SplitSeq(text, ",") {
		count := &k.Newest
		period, number, isNamed := strings.Cut(strings.TrimSpace(part), "=")
		switch {
		case !isNamed:
			number = period
		case slices.Contains(periods, Period(period)):
			count = k.count(Period(period))
		default:
			return k, fmt.Errorf("%q is not daily, weekly or monthly", period)
		}
		n, err := strconv.Atoi(number)
		switch {
		case err != nil:
			return k, fmt.Errorf("%q is not a number; expected a list such as 24,daily=7,weekly=4,monthly=12", number)
		case n < 1:
			return k, errors.New("must be at least 1")
		case *count != 0:
			return k, fmt.Errorf("%q repeats an earlier part", part)
		}
		*count = n
	}
	if k.Newest == 0 {
		k.Newest = DefaultKeep
	}
	return k, nil
}

// periodsText returns the named parts of the list that ParseKeep accepts, or "".
func (k Keep) periodsText() string {
	var parts []string
	for _, p := range periods {
		if n := *k.count(p); n > 0 {
			parts = append(parts, fmt.Sprintf("%s=%d", p, n))
		}
	}
	return strings.Join(parts, ",")
}
