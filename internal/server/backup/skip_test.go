package backup

import (
	"testing"
	"time"
)

func TestIndexesToSkip(t *testing.T) {
	const year = 365 * 24 * time.Hour
	now := time.Date(2030, 6, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name       string
		backupTime time.Time
		// Restoring a backup skips a range of log indexes. If the same backup is restored again
		// later, the range must be larger, so that the second cluster's indexes are ahead of the
		// first's. minGrowthPerSecond is how much the range must grow if the restore is one second
		// later.
		minGrowthPerSecond uint64
	}{
		{"fresh", now, 5e6},
		{"a day old", now.Add(-24 * time.Hour), 5e6},
		{"clock slightly ahead", now.Add(20 * time.Second), 5e6},
		{"four years old", now.Add(-4 * year), 1e5},
		{"clock a year ahead", now.Add(year), 1e5},
		{"no clock", time.UnixMilli(0), 1e5},
	} {
		first, second := IndexesToSkip(c.backupTime, now), IndexesToSkip(c.backupTime, now.Add(time.Second))
		if second < first+c.minGrowthPerSecond || first < 1e8 || second >= 1e14/4 {
			t.Errorf("%s: skips %d, and %d a second later", c.name, first, second)
		}
	}
}
