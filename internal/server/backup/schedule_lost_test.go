package backup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
)

// newClusterWithCopies returns a cluster that keeps four days, and has the copies of three.
func newClusterWithCopies(t *testing.T) (r *scheduleCluster, copies []string) {
	r = newScheduleCluster(t, 1)
	r.schedules[0].Keep = Keep{Newest: 1, Daily: 4}
	r.backUpAfter(24*time.Hour, 5) // the first has expired
	r.advanceAndCheck(0, "", 5*24*60)
	r.expectCopies("daily 11-25T12", "daily 11-26T12", "daily 11-27T12")
	copies, err := filepath.Glob(r.store.Location("*-daily.snap"))
	r.check(err)
	return r, copies
}

func (r *scheduleCluster) restartWith(keep Keep) {
	r.schedules[0] = r.newSchedule(r.schedules[0].node)
	r.schedules[0].Keep = keep
}

// A lost copy raises an alarm, even after a restart. The alarm ends once the file is back, or once the
// operator has followed its advice. That accepts no later loss.
func TestLostCopyRaisesAnAlarm(t *testing.T) {
	const newest = 5 * 24 * 60
	r, copies := newClusterWithCopies(t)
	accept := func() {
		_, file, _ := strings.Cut(r.awaitSettled().Nodes[0].Alarms[0].Text, "empty file: ")
		r.check(os.WriteFile(file, nil, 0o600))
		r.advanceAndCheck(0, "", newest)
	}
	aside := filepath.Join(t.TempDir(), "aside")
	r.check(os.Rename(copies[0], aside))
	r.advanceAndCheck(0, "backup_lost: "+copies[0]+" has disappeared", newest)
	r.check(os.Rename(aside, copies[0]))
	r.advanceAndCheck(0, "", newest)

	r.check(os.Truncate(copies[1], 100))
	r.advanceAndCheck(0, "backup_lost: "+copies[1], newest)
	accept()

	r.check(os.Remove(copies[0]))
	r.check(os.Remove(copies[2]))
	r.restartWith(Keep{Newest: 1, Daily: 4})
	r.advanceAndCheck(0, "backup_lost: 2 of the kept backups", newest)
	accept()
	r.restartWith(Keep{Newest: 1, Daily: 4})
	r.advanceAndCheck(0, "", newest)
}

// Copies that the operator has given up are not lost.
func TestUnwantedCopiesRaiseNoAlarm(t *testing.T) {
	for name, change := range map[string]func(r *scheduleCluster){
		"a lower number":      func(r *scheduleCluster) { r.restartWith(Keep{Newest: 1, Daily: 2}) },
		"no number":           func(r *scheduleCluster) { r.restartWith(Keep{Newest: 1}) },
		"another destination": func(r *scheduleCluster) { r.store.Dir = Dir(r.TempDir()) },
		"another member's lower number": func(r *scheduleCluster) {
			r.schedules[0].hearKeeps([]Member{{ID: 7, Backup: &wire.BackupStatus{KeepPeriods: "daily=2"}}})
			r.schedules[0].hearKeeps([]Member{{ID: 7}}) // it has stopped since
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, copies := newClusterWithCopies(t)
			r.check(os.Remove(copies[0]))
			r.check(os.Remove(copies[1]))
			change(r)
			_, err := r.schedules[0].listBackups(t.Context())
			r.check(err)
			if alarms := r.awaitSettled().Nodes[0].Alarms; len(alarms) > 0 {
				t.Errorf("got the alarms %v", alarms)
			}
		})
	}
}

// A bucketStore is a directory that counts as an object store, which an idle node doesn't list.
type bucketStore struct{ Store }

func (bucketStore) Location(name string) string { return "s3://bucket/" + name }

// An idle node hears that another has a lower number for a while. The copies that expire meanwhile are not lost.
func TestBrieflyLoweredKeepRaisesNoAlarm(t *testing.T) {
	r, copies := newClusterWithCopies(t)
	s := r.schedules[0]
	s.Store = bucketStore{s.Store}
	_, err := s.listBackups(t.Context())
	r.check(err)
	hear := func(keep string) {
		status, err := s.Host.Status(t.Context())
		r.check(err)
		status.Members = append(status.Members, Member{ID: 7, Backup: &wire.BackupStatus{KeepPeriods: keep}})
		s.step(t.Context(), status, r.now)
	}
	hear("daily=4")
	hear("daily=2")
	r.check(os.Remove(copies[0]))
	r.check(os.Remove(copies[1]))
	hear("daily=4")
	_, err = s.listBackups(t.Context())
	r.check(err)
	if alarms := r.awaitSettled().Nodes[0].Alarms; len(alarms) > 0 {
		t.Errorf("got the alarms %v", alarms)
	}
}

// Copies from the future don't hide the loss of the real ones, apart from the oldest, which a clock's jump may cost.
func TestLossesBesideCopiesFromTheFuture(t *testing.T) {
	var files []File
	for _, text := range []string{"-62h@1 daily", "-40h@2 daily", "-14h@3 daily", "50h@4 daily", "80h@5 daily", "110h@6 daily", "0h@7"} {
		files = append(files, File{Name: describedName(t, text).String(), Size: 1})
	}
	seen, _ := inventory{}.after(files, ownCluster, Keep{Daily: 4}, noon)
	_, lost := seen.after(files[3:], ownCluster, Keep{Daily: 4}, noon)
	if want := []string{files[1].Name, files[2].Name}; !slices.Equal(lost, want) {
		t.Errorf("the lost copies are %q, want %q", lost, want)
	}
}
