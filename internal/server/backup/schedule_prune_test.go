package backup

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
)

func isPeriodCopy(f File) bool {
	n, _ := parseName(f.Name)
	return n.Period != ""
}

// expectCopies checks the backups that are kept for a period, each given as in "daily 11-23T23".
func (r *scheduleCluster) expectCopies(want ...string) {
	r.Helper()
	files, err := r.store.List(r.Context())
	r.check(err)
	var got []string
	for _, f := range files {
		if n, _ := parseName(f.Name); n.Period != "" {
			got = append(got, fmt.Sprint(n.Period, " ", n.Time.Format("01-02T15")))
			_, err := checkStored(r.Context(), r.store, f.Name)
			r.check(err)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		r.Fatalf("the copies are %q, want %q", got, want)
	}
}

// backUpAfter lets time pass before each of n calls and its backup.
func (r *scheduleCluster) backUpAfter(d time.Duration, n int) {
	for range n {
		r.write()
		r.now = r.now.Add(d)
		r.poll(r.schedules[0], nil)
	}
}

// streamingStore hides that its files can be read at any offset, as those of a bucket can't.
type streamingStore struct{ *faultyStore }

func (s streamingStore) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	r, size, err := s.faultyStore.Open(ctx, name)
	return struct{ io.ReadCloser }{r}, size, err
}

// The test's clock begins at noon on Monday, 23 November. The current period counts, although it needs no copy yet.
func TestLastBackupsOfPeriodsAreKept(t *testing.T) {
	r := newScheduleCluster(t, 1)
	s := r.schedules[0]
	s.Store, s.ScratchDir = streamingStore{r.store}, t.TempDir()
	s.Keep = Keep{Newest: 1, Daily: 3, Weekly: 3, Monthly: 2}
	r.backUpAfter(8*time.Hour, 3*15) // until noon on 8 December
	kept := []string{"daily 12-06T20", "daily 12-07T20", "monthly 11-30T20", "weekly 11-29T20", "weekly 12-06T20"}
	r.expectCopies(kept...)
	if left, _ := os.ReadDir(s.ScratchDir); len(left) > 0 {
		t.Errorf("%v is left of the staged copies", left)
	}
	if spans := r.listing().Only().Spans(); len(spans) != 5 {
		t.Errorf("a restore offers %v, want the newest backup and four earlier ones", spans)
	}

	// A node leaves alone each kind for which it has no number.
	s.Keep = Keep{Newest: 1, Daily: 1}
	r.backUpAfter(20*24*time.Hour, 3)
	r.expectCopies(kept[2:]...)
}

// A leader without numbers for the periods lets the scheduled backups expire, but no copy. When a node with numbers
// leads again, the periods that have no copy don't count against them.
func TestCopiesOutlastAFailover(t *testing.T) {
	effort.Long(t)
	r := newScheduleCluster(t, 2)
	counting, plain := r.schedules[0], r.schedules[1]
	counting.Keep = Keep{Newest: 1, Daily: 3, Weekly: 3, Monthly: 3}
	plain.Keep = Keep{Newest: 1}
	lead := func(s nodeSchedule, days ...int) {
		if name := s.node.Name(); r.awaitSettled().Leader != name {
			r.check(r.client.TransferLeadership(r.Context(), s.Host.ID().String()))
			for r.awaitSettled().Leader != name {
				time.Sleep(10 * time.Millisecond)
			}
		}
		for _, n := range days {
			r.write()
			r.advanceAndCheck(time.Duration(n)*24*time.Hour, "", int(r.now.Sub(noon).Minutes())+n*24*60)
		}
	}
	lead(counting, 0, 7, 1)
	kept := []string{"daily 11-23T12", "daily 11-30T12", "monthly 11-30T12", "weekly 11-23T12"}
	r.expectCopies(kept...)

	lead(plain, 31, 31, 31, 31) // until 4 April
	r.expectCopies(kept...)
	if spans := r.listing().Only().Spans(); len(spans) != 3 {
		t.Errorf("a restore offers %v, want the newest backup and two earlier ones", spans)
	}

	lead(counting, 1)
	r.expectCopies("daily 04-04T12", "daily 11-30T12", "monthly 11-30T12", "weekly 04-04T12", "weekly 11-23T12")
}

// The last backup of a day is copied when the day ends, even if the cluster is idle. It stays until that has succeeded,
// and the one before it takes its place if it is corrupt.
func TestCopyOfAPeriodAfterFaults(t *testing.T) {
	r := newScheduleCluster(t, 1)
	s := r.schedules[0]
	s.Keep = Keep{Newest: 2, Daily: 9}
	r.backUpAfter(time.Hour, 1)
	r.advanceAndCheck(24*time.Hour, "", 60)
	r.expectCopies("daily 11-23T13")

	r.backUpAfter(time.Hour, 2)
	s.Keep.Newest = 1
	r.store.unreadable = s.last.Location
	r.write()
	r.advanceAndCheck(24*time.Hour, "backup_", 26*60, 27*60, 51*60)
	r.store.unreadable = ""
	r.advanceAndCheck(time.Hour, "", 51*60)
	r.expectCopies("daily 11-23T13", "daily 11-24T15")

	s.Keep.Newest = 3
	r.backUpAfter(time.Hour, 1)
	spoiled := s.last.Location
	s.Keep.Daily = 0
	r.backUpAfter(24*time.Hour, 1)
	r.flipByte(spoiled, 200)
	s.Keep.Daily = 9
	r.backUpAfter(time.Hour, 1)
	r.expectCopies("daily 11-23T13", "daily 11-24T15", "daily 11-25T15")
}

// A full destination gives up the backup that the next one would displace, but no other, and no copy.
func TestFullDestinationExpiresEarly(t *testing.T) {
	r := newScheduleCluster(t, 1)
	r.schedules[0].Keep = Keep{Newest: 3, Daily: 2}
	r.backUpAfter(0, 1)
	r.backUpAfter(24*time.Hour, 1)
	r.backUpAfter(time.Hour, 2)
	r.store.filesMax = 4
	r.write()
	r.advanceAndCheck(time.Hour, "", 25*60, 26*60, 27*60)
	r.store.filesMax = 1
	for range 3 {
		r.write()
		r.advanceAndCheck(time.Hour, "backup_failed: write", 26*60, 27*60)
	}
	r.expectCopies("daily 11-23T12")
}

// A failed backup is retried as soon as an upload shows that an outage is over, and not before.
func TestOutageEndsThePause(t *testing.T) {
	r := newScheduleCluster(t, 1)
	s := r.schedules[0]
	r.advanceAndCheck(0, "", 0)
	r.store.corrupt = true
	r.backUpAfter(time.Hour, 5)
	s.noteUpload(io.ErrUnexpectedEOF, r.now)
	r.store.corrupt = false
	r.advanceAndCheck(0, "backup_failed", 0)
	s.noteUpload(nil, r.now)
	r.advanceAndCheck(0, "", 0, 300)
}

func TestBackupsOfOneIntervalCountAsOne(t *testing.T) {
	old, first, extra, verified := backupName(ownCluster, 0, 1), backupName(ownCluster, 1, 2), backupName(ownCluster, 1, 3), backupName(ownCluster, 2, 4)
	extra.Time = extra.Time.Add(time.Minute)
	files := filesOf(old.String(), first.String(), extra.String(), verified.String())
	for keep, want := range map[int][]Name{1: {old, first, extra}, 2: {old}, 3: nil} {
		if got := hourly(files, keep).expired(verified, neverCorrupt); !slices.Equal(got, want) {
			t.Errorf("keep %d: %v, want %v", keep, got, want)
		}
	}
}

func TestParseKeep(t *testing.T) {
	for text, want := range map[string]Keep{
		"3": {Newest: 3}, "24,daily=7,weekly=4,monthly=12": {24, 7, 4, 12}, "monthly=2": {Newest: DefaultKeep, Monthly: 2},
		"": {}, "0": {}, "3,4": {}, "daily=0": {}, "daily=1,daily=2": {}, "yearly=1": {}, "24,": {}, "daily": {},
	} {
		if got, err := ParseKeep(text); (err != nil) != (want == Keep{}) || (err == nil && got != want) {
			t.Errorf("%q: got %v and %v, want %v", text, got, err, want)
		}
	}
}
