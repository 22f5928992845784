package backup_test

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/backuptest"
)

// copyOf returns a running copy of a host, whose later entries differ.
func copyOf(h *testHost) *testHost {
	copied := h.clone()
	copied.term++
	copied.run(0)
	return copied
}

// expectNewTimeline checks that the host has left its timeline, and that the next one works after a backup.
func (h *testHost) expectNewTimeline(number int, why string) {
	h.Helper()
	if h.report.Status.Index != 0 || !h.coordinator.NeedsBackup() || len(h.alarms) != 1 || !strings.Contains(h.alarms[0], why) {
		h.Fatalf("the report is %+v, with the alarms %q; want nothing restorable, and %q", h.report, h.alarms, why)
	}
	h.alarms = nil
	h.backUp()
	h.calls(2, 10)
	if len(h.pieces(number)) != 2 || h.report.Status.Index != h.index {
		h.Fatalf("timeline %d has %v, and the report is %+v", number, h.pieces(number), h.report)
	}
}

func (h *testHost) listing() *backup.Listing {
	l, err := backuptest.List(h.Context(), h.coordinator.Store)
	h.check(err)
	return l
}

// A cluster notices a copy's pieces within a minute, busy or not, and even if they are too large to be merged. It keeps
// them, since they may be the only record of acknowledged calls.
func TestCopyIsNoticed(t *testing.T) {
	for name, c := range map[string]struct{ ownCalls, bytes int }{"idle": {0, 10}, "busy": {3, 10}, "large pieces": {3, 100_000}} {
		t.Run(name, func(t *testing.T) {
			h := newTestHost(t)
			copied := copyOf(h)
			h.calls(c.ownCalls, c.bytes)
			copied.calls(3, c.bytes)
			before := h.pieces(1)
			h.run(time.Minute + time.Second)
			h.expectNewTimeline(2, "a copy of the cluster")
			if !slices.Equal(h.pieces(1), before) {
				t.Errorf("the old timeline has %v in place of %v", h.pieces(1), before)
			}
			l := h.listing()
			if own, other := l.Archives[0].Uploader(), l.Archives[1].Uploader(); own != "original" || other != "clone" {
				t.Errorf("the last uploaders are %q and %q, want original and clone", own, other)
			}
		})
	}
}

// Two running copies settle on a timeline each, and a restore then has to be told which one is meant.
func TestRunningCopiesSettle(t *testing.T) {
	h := newTestHost(t)
	hosts := []*testHost{h, copyOf(h)}
	for range 400 {
		for _, host := range hosts {
			host.calls(1, 10)
			if host.coordinator.NeedsBackup() {
				host.backUp()
			}
		}
	}
	l := h.listing()
	if n := len(l.Archives) + len(l.Baseless); n > 4 || l.Only() != nil {
		t.Errorf("there are %d timelines, and a restore chooses %v", n, l.Only())
	}
	for _, host := range hosts {
		i := slices.IndexFunc(l.Archives, func(a *backup.Archive) bool { return a.Uploader() == host.name })
		spans := l.Archives[i].Spans()
		if spans[len(spans)-1].To != host.index || host.report.Status.Index != host.index {
			t.Errorf("%s is at %d and reports %+v, but can restore %v", host.name, host.index, host.report, spans)
		}
	}
}

// A node that can't read the end of its log leaves it if the piece is archived, or the store keeps refusing it. It stays
// after an outage or a brief refusal.
func TestUnreadableEnd(t *testing.T) {
	failReads := func(h *testHost, err error) {
		h.calls(3, 10)
		h.hook = func(op, location string, _ int64) error {
			if op == "open" && strings.HasSuffix(location, ".log") && !strings.Contains(location, "-2/") {
				return err
			}
			return nil
		}
		h.restart()
		h.run(10 * time.Second)
	}
	archived := newTestHost(t)
	failReads(archived, errors.Join(fs.ErrPermission, backup.ErrArchived))
	archived.expectNewTimeline(2, "permission denied")

	refused := newTestHost(t)
	failReads(refused, fs.ErrPermission)
	refused.run(30 * time.Second)
	refused.expectNewTimeline(2, "permission denied")

	for _, err := range []error{errors.New("slow down"), fs.ErrPermission} {
		brief := newTestHost(t)
		failReads(brief, err)
		brief.hook = nil
		brief.calls(6, 10)
		brief.expect("2-10")
	}
}

func TestShortListing(t *testing.T) {
	h := newTestHost(t)
	h.calls(5, 10)
	first := h.timeline(1).Location(h.pieces(1)[2].Name)
	h.hides = func(location string) bool {
		return strings.HasPrefix(location, h.timeline(1).Location("")) && location >= first
	}
	if a := h.listing().Only(); a.Truncated == nil {
		t.Errorf("a restore takes index %d for the end", a.End())
	}
	h.run(time.Minute)
	h.expectNewTimeline(2, "ends early")
	if a := h.listing().Only(); a == nil || a.Truncated != nil || a.End() != h.index {
		t.Errorf("afterwards, a restore chooses %+v", a)
	}
}

// A later timeline without a piece or a backup may be a copy's, which is about to fill it.
func TestUnprovenTimelineIsNotContinued(t *testing.T) {
	h := newTestHost(t)
	copied := h.clone()
	h.calls(3, 10)
	copied.run(0)
	h.run(time.Minute)
	h.expectNewTimeline(3, "nothing shows")
}

// The calls that an uploader has yet to apply are exposed, and stay so until they are uploaded. Housekeeping is not.
func TestExposureIncludesTheLag(t *testing.T) {
	h := newTestHost(t)
	h.coordinator.HeardCommit(h.index + 1)
	h.run(20 * time.Second)
	if r := h.report; r.Status.ExposureSeconds < 20 || !strings.Contains(r.Behind, "behind the cluster") {
		t.Errorf("while the node lags, the report is %+v", r)
	}
	h.hook = unavailable
	h.calls(1, 10)
	if r := h.report; r.Status.ExposureSeconds < 21 {
		t.Errorf("once it has applied the call, the report is %+v", r)
	}
	h.hook = nil
	h.coordinator.HeardCommit(h.index + 1)
	h.apply(0)
	h.changed--
	h.run(10 * time.Second)
	if r := h.report; r.Status.ExposureSeconds != 0 {
		t.Errorf("after housekeeping, the report is %+v", r)
	}
}
