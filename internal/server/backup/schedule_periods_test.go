package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"testing"
	"time"
)

// The store refuses to hand out the last backup of a day, as at a download cap. All of that day's backups stay, since
// the last may yet prove to be unfit. Only then does the one before it take its place.
func TestRefusalLosesNoDay(t *testing.T) {
	for name, c := range map[string]struct {
		later       error
		alarm, kept string
	}{
		"it passes":        {nil, "", "daily 11-23T14"},
		"it is missing":    {fs.ErrNotExist, "", "daily 11-23T13"},
		"it is an archive": {errors.Join(fs.ErrPermission, ErrArchived), "backup_corrupt", "daily 11-23T13"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScheduleCluster(t, 1)
			s := r.schedules[0]
			s.Keep = Keep{Newest: 2, Daily: 7}
			r.backUpAfter(time.Hour, 2)
			last, refusal := filepath.Base(s.last.Location), fmt.Errorf("the cap is exceeded: %w", fs.ErrPermission)
			r.store.refuses = func(name string) error {
				if name == last {
					return refusal
				}
				return nil
			}
			r.backUpAfter(24*time.Hour, 1)
			r.write()
			r.advanceAndCheck(time.Hour, "backup_failed: keep a daily backup", 60, 120, 26*60, 27*60)
			r.expectCopies()

			refusal = c.later
			r.advanceAndCheck(retryMax, c.alarm, 26*60, 27*60)
			r.expectCopies(c.kept)
		})
	}
}
