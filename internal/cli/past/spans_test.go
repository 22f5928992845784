package past

import (
	"os"
	"regexp"
	"testing"
	"time"
)

// Each time that verify lists restores the state at that end of its span. A time just outside an earlier span is
// refused, because the destination lacks calls that may precede it, or has only later ones.
func TestListedTimesAreRestorable(t *testing.T) {
	s := newSite(t)
	loseOrder := func() { noError(t, os.Remove(s.uploadOrder())) }
	loseOrder()
	s.Now = s.Now.Add(time.Minute) // the first of these backups is taken long after the last call
	s.Backup()
	loseOrder()
	s.Now = s.Now.Add(400 * time.Millisecond) // the next has a call from within the second in its name
	loseOrder()
	s.Backup()
	loseOrder()
	s.Backup() // this one has a log, which a gap follows
	s.uploadOrder()
	s.uploadOrder()
	loseOrder()
	s.Now = s.Now.Add(48 * time.Hour) // and the last is from a leader whose clock is ahead
	loseOrder()
	s.Backup()
	s.uploadOrder()

	v := expectVerdict(t, s.dir, true)
	if len(v.Restorable) != 5 {
		t.Fatalf("verify lists %v, want five spans", v.Restorable)
	}
	for i, span := range v.Restorable {
		printed := regexp.MustCompile(`\S+Z`).FindAllString(describeSpan(span), 2)
		expectState(t, s.Cluster, s.dir, printed[0], span.From)
		expectState(t, s.Cluster, s.dir, printed[1], span.To)
		if i+1 < len(v.Restorable) {
			expectRefusal(t, s.dir, span.ToTime.Add(time.Millisecond).Format(time.RFC3339Nano), "restorable: "+describeSpan(span))
		}
	}
	expectRefusal(t, s.dir, v.Restorable[2].FromTime.Truncate(time.Second).Format(time.RFC3339), "restorable: ")
}
