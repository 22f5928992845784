package backup

import (
	"errors"
	"io/fs"
	"os"
	"testing"
	"time"
)

// The store accepts backups, but hands none out. Each interval's backup stays, and the retries add no other. After the
// outage, the last one is verified, or replaced if it is missing or corrupt.
func TestUnreadBackupIsReadAgain(t *testing.T) {
	for name, c := range map[string]struct {
		outage    error
		meanwhile func(r *scheduleCluster, file string)
		backups   []int
	}{
		"an outage": {errors.New("internal error"), func(*scheduleCluster, string) {}, []int{60, 120}},
		"a refusal": {fs.ErrPermission, func(*scheduleCluster, string) {}, []int{60, 120}},
		"missing":   {fs.ErrPermission, func(r *scheduleCluster, file string) { r.check(os.Remove(file)) }, []int{60, 130}},
		"corrupt":   {fs.ErrPermission, func(r *scheduleCluster, file string) { r.flipByte(file, 200) }, []int{60, 130}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScheduleCluster(t, 1)
			r.advanceAndCheck(0, "", 0)
			r.store.refuses = func(string) error { return c.outage }
			r.write()
			r.advanceAndCheck(time.Hour, "backup_failed: verify", 0, 60)
			r.write()
			r.advanceAndCheck(30*time.Minute, "backup_failed: verify", 0, 60)
			r.advanceAndCheck(30*time.Minute, "backup_failed: verify", 0, 60, 120)

			c.meanwhile(r, r.store.Location(r.listing().Choice.File))
			r.store.refuses = nil
			r.advanceAndCheck(retryMax, "", c.backups...)
			if b := r.awaitSettled().Backup; !b.Verified || b.TakenMs != noon.Add(time.Duration(c.backups[1])*time.Minute).UnixMilli() {
				t.Errorf("the status has %+v", b)
			}
		})
	}
}
