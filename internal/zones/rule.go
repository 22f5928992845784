package zones

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// A rule is the start and the end of summer time. It is nil for a zone whose offset is fixed.
type rule []change

// A change of the UTC offset recurs every year.
type change struct {
	month, week, weekday int // week 5 is the last
	minute               int // local time before the change
	before, after        int // offsets in minutes
}

const (
	namePattern   = `(?:<[^>]+>|[A-Za-z]+)`
	timePattern   = `[+-]?\d+(?::\d\d)?`
	changePattern = `,M(\d+)\.(\d)\.(\d)(?:/(` + timePattern + `))?`
)

var (
	fixedRule  = lazyregexp.New(`^(` + namePattern + timePattern + `)?$`)
	yearlyRule = lazyregexp.New(`^` + namePattern + `(` + timePattern + `)` + namePattern + `(` + timePattern + `)?` + changePattern + changePattern + `$`)
)

// parseRule parses a POSIX TZ string, such as "CET-1CEST,M3.5.0,M10.5.0/3".
func parseRule(tz string) (rule, error) {
	if fixedRule.MatchString(tz) || strings.Contains(tz, ",0/0,J365/") { // zic's notation for summer time all year
		return nil, nil
	}
	m := yearlyRule.FindStringSubmatch(tz)
	if m == nil {
		return nil, fmt.Errorf("syncsh.cron does not support the rule %q", tz)
	}
	standard := -parseMinutes(m[1], 0) // POSIX counts westwards
	summer := -parseMinutes(m[2], -standard-60)
	return rule{parseChange(m[3:7], standard, summer), parseChange(m[7:11], summer, standard)}, nil
}

// parseChange converts the groups of changePattern.
func parseChange(groups []string, before, after int) change {
	c := change{minute: parseMinutes(groups[3], 120), before: before, after: after}
	c.month, _ = strconv.Atoi(groups[0]) // the pattern admits only digits
	c.week, _ = strconv.Atoi(groups[1])
	c.weekday, _ = strconv.Atoi(groups[2])
	return c
}

// parseMinutes converts a match of timePattern. It returns the default for an empty string.
func parseMinutes(text string, fallback int) int {
	if text == "" {
		return fallback
	}
	hours, rest, _ := strings.Cut(strings.TrimLeft(text, "+-"), ":")
	h, _ := strconv.Atoi(hours)
	m, _ := strconv.Atoi(rest) // 0 if it is absent
	if text[0] == '-' {
		return -(60*h + m)
	}
	return 60*h + m
}

// String returns the rule as syncsh.cron reads it.
func (r rule) String() string {
	var changes []string
	for _, c := range r {
		changes = append(changes, fmt.Sprintf("%d %d %d %d %d", c.month, c.week, c.weekday, c.minute, c.after))
	}
	return strings.Join(changes, " ")
}

// keeps reports whether the rule gives one offset, in seconds, from one Unix time until another.
func (r rule) keeps(offset int, from, until int64) bool {
	a, b := r[0].next(from), r[1].next(from)
	current := r[0].before
	if b < a {
		current = r[1].before
	}
	return 60*current == offset && min(a, b) >= until
}

// next returns the first time after the given one at which the change happens.
func (c change) next(after int64) int64 {
	for year := time.Unix(after, 0).UTC().Year() - 1; ; year++ {
		first := time.Date(year, time.Month(c.month), 1, 0, 0, 0, 0, time.UTC)
		day := first.AddDate(0, 0, (c.weekday-int(first.Weekday())+7)%7+7*(c.week-1))
		if day.Month() != first.Month() {
			day = day.AddDate(0, 0, -7)
		}
		if at := day.Unix() + 60*int64(c.minute-c.before); at > after {
			return at
		}
	}
}
