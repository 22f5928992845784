package backup_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

func unavailable(string, string, int64) error { return errors.New("connection refused") }

func TestOnePiecePerDelay(t *testing.T) {
	h := newTestHost(t)
	for range 100 {
		h.apply(10)
		h.run(100 * time.Millisecond)
		if exposure := h.report.Status.ExposureSeconds; exposure > 1 {
			t.Fatalf("the exposure is %v s", exposure)
		}
	}
	h.run(time.Second)
	h.expect("2-101")
	if n := len(h.pieces(1)); n != 11 {
		t.Errorf("%d pieces in 10 s, want 11", n)
	}
	if s := h.report.Status; s.Index != 101 || s.ExposureSeconds != 0 || !s.Uploads {
		t.Errorf("the status is %+v", s)
	}
}

// Housekeeping causes no upload, so an idle node only lists the destination and its log once a minute. A node that
// stops uploads it all the same.
func TestIdleNodeOnlyLooksForCopies(t *testing.T) {
	h := newTestHost(t)
	h.calls(2, 10)
	before := h.store.Requests()
	h.apply(0)
	h.changed--
	h.run(5 * time.Minute)
	if n := h.store.Requests() - before; n != 10 {
		t.Errorf("%d requests in five minutes, want 10", n)
	}
	if base, _ := h.recent.Range(); base != 3 {
		t.Errorf("the buffer has the entries after %d, want only the one that is not uploaded", base)
	}
	h.check(h.coordinator.Finish(t.Context()))
	h.expect("2-4")
}

// A node without a history loses nothing if more arrives within the delay than its buffer holds.
func TestHeavyLoadShortensTheDelay(t *testing.T) {
	h := newTestHost(t)
	h.disk = nil
	for range 40 {
		h.apply(4000)
		h.run(50 * time.Millisecond)
	}
	h.run(time.Second)
	h.expect("2-41")
}

func TestOutageHealsFromTheHistory(t *testing.T) {
	h := newTestHost(t)
	h.calls(2, 10)
	h.hook = unavailable
	h.calls(15, 9000) // the buffer keeps only one, and the disk doesn't show that the one before it is committed
	if h.report.Behind != "" {
		t.Errorf("alarm after 15 s: %s", h.report.Behind)
	}
	h.calls(5, 9000)
	if r := h.report; !strings.Contains(r.Behind, "the last 20 s") || !strings.Contains(r.Behind, "connection refused") || r.Status.Index != 3 {
		t.Errorf("after 20 s, the report is %+v", r)
	}
	h.save(h.nextEntry(10), raft.Index(h.index-2)) // not committed
	h.hook = nil
	h.run(5 * time.Second)
	h.expect("2-23")
	if r := h.report; r.Behind != "" || r.Status.ExposureSeconds != 0 {
		t.Errorf("afterwards, the report is %+v", r)
	}
}

// The exposure includes the time before a restart, as soon as the node knows which calls are waiting.
func TestExposureSurvivesARestart(t *testing.T) {
	h := newTestHost(t)
	h.hook = func(op, _ string, _ int64) error {
		if op == "put" {
			return errors.New("access denied")
		}
		return nil
	}
	h.calls(60, 10)
	h.restart()
	h.run(time.Second)
	if exposure := h.report.Status.ExposureSeconds; exposure != 61 {
		t.Errorf("the exposure is %v s, want 61", exposure)
	}
}

// A leader without the entries skips them and asks for a backup. A follower that has them fills the gap.
func TestGapIsReportedAndFilledByAFollower(t *testing.T) {
	follower := newTestHost(t)
	follower.calls(2, 10)
	follower.leader = 2
	follower.calls(7, 10)
	leader := follower.clone() // as after a snapshot's installation
	leader.leader = 1
	leader.calls(2, 10)
	leader.expect("2-3 11-12", "gap: the calls from index 4 to 10 did not reach")
	status := leader.report.Status
	if !leader.coordinator.NeedsBackup() || status.Index != 1 || !slices.Equal(status.Gaps, [][2]uint64{{3, 10}}) || status.ExposureSeconds == 0 {
		t.Fatalf("the report is %+v", leader.report)
	}

	follower.coordinator.Heard(false, &status)
	follower.run(0)
	leader.backUp()
	leader.expect("2-12")
	if r := leader.report; leader.coordinator.NeedsBackup() || r.Status.Index != 12 || r.Status.Gaps != nil {
		t.Errorf("afterwards, the report is %+v", r)
	}
}

// A node without a leader uploads what continues the log, and nothing else.
func TestLeaderlessNodeOnlyAppends(t *testing.T) {
	h := newTestHost(t)
	h.leader = 2
	h.calls(3, 10)
	h.expect("")

	lacking := h.clone()
	lacking.leader = 0
	lacking.calls(5, 10)
	lacking.expect("")

	h.leader = 0
	h.run(0)
	h.expect("2-4")

	behind := h.clone()
	behind.index = 2
	behind.restart()
	behind.coordinator.Heard(false, &wire.BackupLogStatus{Index: 1})
	behind.run(time.Second)
	before := h.store.Requests()
	behind.run(time.Minute)
	if n := h.store.Requests() - before; n != 0 || behind.report.Behind != "" {
		t.Errorf("a node that is behind the destination makes %d requests, and reports %+v", n, behind.report)
	}
	behind.expect("2-4")
}

// A cluster that was put back to an earlier copy begins a new timeline, whether or not it has passed the old one.
func TestRevertedClusterBeginsANewTimeline(t *testing.T) {
	for name, calls := range map[string]int{"behind": 1, "ahead": 9} {
		t.Run(name, func(t *testing.T) {
			h := newTestHost(t)
			reverted := h.clone()
			h.calls(5, 10)
			h.backUp() // by a clock that is ahead of the other's
			old := h.pieces(1)
			reverted.term++
			for range calls {
				reverted.apply(10)
			}
			reverted.run(0)
			if !reverted.coordinator.NeedsBackup() || len(reverted.alarms) != 1 || !strings.Contains(reverted.alarms[0], "calls that this cluster has lost") {
				t.Fatalf("the report is %+v, with the alarms %q", reverted.report, reverted.alarms)
			}
			reverted.backUp()
			reverted.calls(2, 10)
			if !slices.Equal(h.pieces(1), old) || len(h.pieces(2)) != 2 || reverted.report.Status.Index != reverted.index {
				t.Fatalf("the timelines have %v and %v, and the report is %+v", h.pieces(1), h.pieces(2), reverted.report)
			}

			reverted.expireOldestBackup()
			reverted.expireOldestBackup()
			reverted.run(0)
			if left := h.pieces(1); len(left) > 0 {
				t.Errorf("the old timeline has outlived its backups: %v", left)
			}
		})
	}
}
