package backup

import "time"

// A restored or recovered cluster must not reuse identifiers that the lost cluster issued
// after the state was saved. How many it issued is unknown, so identifiers skip ahead by
// the state's age multiplied by a rate that no cluster can reach. The skip grows with time,
// so a second restore of the same backup starts above the first.
//
// Machine versions up to 14 print only 14 digits of a number. At the full rate, identifiers
// would exceed that within months, so a lower rate applies after a week.
const (
	skipPerMs     = 5_000
	skipPerMsLate = 100
	skipLateAfter = 7 * 24 * time.Hour
	skipClockSkew = time.Minute // added to the age: the lost leader's clock may have been ahead
)

// skipLeast is the skip for a state of no age. A cluster that is below this index has not been restored.
const skipLeast = uint64(skipClockSkew/time.Millisecond) * skipPerMs

// skipEpoch is the assumed time of a state whose clock is unset or in the future.
var skipEpoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// IndexesToSkip returns how far to advance identifiers, given when the state was saved.
func IndexesToSkip(taken, now time.Time) uint64 {
	if now = now.Add(skipClockSkew); taken.Before(skipEpoch) || !taken.Before(now) {
		taken = skipEpoch
	}
	age := max(now.Sub(taken), time.Second)
	early := min(age, skipLateAfter)
	return uint64(early.Milliseconds()*skipPerMs + (age-early).Milliseconds()*skipPerMsLate)
}
