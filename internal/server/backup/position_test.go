package backup

import (
	"testing"
	"time"
)

// A node finds the log while its own backup is unverified, and so unlisted. Once that backup is verified, the log after
// it is restorable only if no entries are missing between the two.
func TestBackupThatIsVerifiedAfterTheLogWasFound(t *testing.T) {
	for backup, want := range map[uint64]uint64{66: 66, 104: 120, 110: 120} {
		var at position
		at.continueAfter([]Piece{{After: 104, Last: 120}}, nil)
		at.setBackups([]Name{{Index: backup, Time: time.Unix(1, 0)}})
		if got := at.restorable(); got != want {
			t.Errorf("with a backup at %d, index %d is said to be restorable, want %d", backup, got, want)
		}
	}
}
